/* The S3 frontend's row in the table of frontends. */
#pragma once

#include "server/node/door.h"

extern const struct door_ops s3_door_ops;
