/* Who a command is to the nodes it asks: --user NAME with --password-file FILE, NAME:PASSWORD@ before an address, or the
 * variables QUORATE_USER and QUORATE_PASSWORD; or a token of somebody else, in QUORATE_TOKEN; or else the login
 * of the profile. */
#pragma once

#include "base/buf.h"

/* How many of the arguments it took; 0: it is none of its flags; -1: said why. */
int who_take(char **args, int count);
/* The address without what says who; its rest is in the text itself, or in `room`. */
const char *who_take_from(const char *address, char *room, size_t size);
/* From now on the command is this user, whatever was named. */
void who_become(const char *user, const char *password);
/* Do flags or variables give a login, which replaces that of the profile? */
bool who_is_given(void);
/* The password, at a terminal, where a user was named without one. */
void who_ask(void);
/* A line without its end; what is typed at a terminal is not shown. */
bool who_read_secret(const char *prompt, char *out, size_t size);
/* The user's name, `default` if none was given; its password, NULL if none was given. */
const char *who_name(void);
const char *who_password(void);
const char *who_token(void); /* NULL: there is none, or a password takes precedence */
/* The value of the Authorization header; nothing, if nobody was named. */
void who_put(struct buf *value);
/* The same to a Redis port: an AUTH, and how many answers that has. */
u32 who_enter(struct buf *out);
