/* The messages of the etcd v3 API as C structs, which the build generates from the .proto files of
 * this folder. etcdserverpb.PutRequest is the type Etcdserverpb__PutRequest, with the initializer
 * ETCDSERVERPB__PUT_REQUEST__INIT and the descriptor etcdserverpb__put_request__descriptor. Member
 * names are in lower case: `ID` is `id`, and `peerURLs` is `peerurls`.
 *
 * A `string` field is a C string. wire/grpc refuses a message with a NUL byte or invalid UTF-8 in
 * such a field, so a name or password is never cut short. Clients refuse invalid UTF-8 too: escape
 * a key before it goes into a `string` field. */
#pragma once

#include "wire/grpc/protobuf.h"

#include <etcd/auth.pb-c.h>
#include <etcd/election.pb-c.h>
#include <etcd/health.pb-c.h>
#include <etcd/kv.pb-c.h>
#include <etcd/lock.pb-c.h>
#include <etcd/rpc.pb-c.h>

/* The deepest valid request: 128 levels of TxnRequest and RequestOp, and a last operation. */
#define ETCD_MESSAGE_DEPTH_MAX (2 * 128 + 4)
