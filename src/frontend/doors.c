#include "frontend/doors.h"

#include "frontend/admin/admin.h"
#include "frontend/etcd/door.h"
#include "frontend/kafka/door.h"
#include "frontend/logs/log_topic.h"
#include "feature/consumers/supervisor.h"
#include "frontend/redis/door.h"
#include "feature/links/bucket.h"
#include "feature/links/supervisor.h"
#include "feature/origins/supervisor.h"
#include "frontend/s3/door.h"
#include "feature/sagas/sagas_door.h"
#include "frontend/traces/traces_door.h"

const struct door_ops *const quorate_doors[] = {&redis_door_ops,
                                                &admin_door_ops,
                                                &traces_door_ops,
                                                &sagas_door_ops,
                                                &etcd_door_ops,
                                                &kafka_door_ops,
                                                &s3_door_ops,
                                                &consumers_door_ops,
                                                &origins_door_ops,
                                                &links_door_ops,
                                                &link_buckets_door_ops,
                                                &log_topic_door_ops,
                                                NULL};
