/*
 * geo.h - arguments and replies that the geo commands share.
 */
#ifndef REDIS_COMMAND_DATA_GEO_H
#define REDIS_COMMAND_DATA_GEO_H

#include "redis/command/command.h"
#include "storage/types/geohash.h"

/* Both reply with an error when they return false. A point takes two words. */
bool geo_point_arg(struct cmd_call *call, uint32_t at, struct geo_point *point);
bool geo_unit_arg(struct cmd_call *call, uint32_t at, double *unit_m);

void geo_reply_point(struct reply *reply, struct geo_point point);
void geo_reply_distance(struct reply *reply, double distance);

#endif
