/* Which hosts a node serves without credentials: its own, and others only with --insecure or by inheritance.
 *
 * The releases served other hosts anonymously once the cluster had users, or once a directory had seen --insecure. A node of such a cluster
 * inherits that until it is closed: by the cluster setting anonymous=local, or by seeing that nobody could be relying on it. The file `guard`
 * keeps these facts for the time between a start and the first cluster map. */
#pragma once

#include "server/self/self.h"

/* Reads the file, or makes it. A directory of a program that did not ask served everybody, and goes on. After an error
 * `problem` holds one sentence. */
MUST_USE err guard_open(struct self *s, char *problem, size_t size);
/* Both facts only ever become true: a restarted node may see an old map first. */
void guard_note(struct self *s, bool has_users, bool closes);
/* The other members admit any node and client. A node that is not closed does so from now on. */
void guard_follow_open_cluster(struct self *s);
u64 guard_marks(const struct self *s); /* for this node's STATUS */
/* A node that no release has opened takes its state from the marks of its peers, all in one word. */
void guard_follow_peers(struct self *s, u64 marks);
bool guard_is_near(const struct self *s,
                   const char *from); /* from this machine? Also where nobody says from where */
bool guard_serves_anonymous(const struct self *s); /* of other hosts */
