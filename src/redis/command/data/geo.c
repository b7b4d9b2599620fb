/*
 * Geo commands that name their members. A geo index is a sorted set.
 */
#include "redis/command/data/geo.h"

#include "base/number.h"
#include "redis/command/data/elements.h"
#include "redis/command/data/zset.h"
#include "redis/command/families.h"

bool
geo_point_arg(struct cmd_call *call, uint32_t at, struct geo_point *point)
{
    if (!arguments_double(call, at, NULL, &point->longitude) ||
        !arguments_double(call, at + 1, NULL, &point->latitude)) {
        return false;
    }
    if (geohash_is_valid(*point)) return true;
    reply_errorf(call->reply, "ERR invalid longitude,latitude pair %f,%f",
                 point->longitude, point->latitude);
    return false;
}

bool
geo_unit_arg(struct cmd_call *call, uint32_t at, double *unit_m)
{
    *unit_m = geohash_unit_m(call->args[at]);
    if (*unit_m > 0) return true;
    return arguments_fail(
        call, "ERR unsupported unit provided. please use M, KM, FT, MI");
}

/* With 17 decimals, unlike a score. */
static void
reply_degrees(struct reply *reply, double degrees)
{
    char text[NUMBER_FLOAT_ROOM];

    reply_double_text(
        reply, bytes_of(text, number_format_float(text, (long double)degrees)));
}

void
geo_reply_point(struct reply *reply, struct geo_point point)
{
    reply_array(reply, 2);
    reply_degrees(reply, point.longitude);
    reply_degrees(reply, point.latitude);
}

void
geo_reply_distance(struct reply *reply, double distance)
{
    reply_bulkf(reply, "%.4f", distance);
}

static void
run_geoadd(struct cmd_call *call)
{
    uint32_t count = call->arg_count, flags = 0, at;
    uint32_t first = zset_parse_flags(call->args, count,
                                      ZADD_NX | ZADD_XX | ZADD_CH, &flags);
    struct collection *zset;
    struct geo_point point;
    int64_t counted = 0;

    if (first == count || (count - first) % 3 != 0 ||
        ((flags & ZADD_NX) && (flags & ZADD_XX))) {
        (void)arguments_syntax_error(call);
        return;
    }
    for (at = first; at < count; at += 3) {
        if (!geo_point_arg(call, at, &point)) return;
    }
    zset = cmd_open_write(call, &call->key, TYPE_ZSET);
    if (zset == NULL) return;
    for (at = first; at < count && geo_point_arg(call, at, &point); at += 3) {
        counted +=
            zset_add(zset, call->args[at + 2], geohash_encode(point), flags);
    }
    reply_int(call->reply, counted);
}

static void
run_geodist(struct cmd_call *call)
{
    const struct collection *zset;
    struct element from, to;
    double unit_m = 1;

    if (call->arg_count > 5) {
        (void)arguments_syntax_error(call);
        return;
    }
    if (call->arg_count == 5 && !geo_unit_arg(call, 4, &unit_m)) return;
    zset = cmd_open_read(call, &call->key, TYPE_ZSET);
    if (zset == NULL) return;
    if (!collection_find(zset, call->args[2], &from) ||
        !collection_find(zset, call->args[3], &to)) {
        reply_null(call->reply);
        return;
    }
    geo_reply_distance(call->reply,
                       geohash_distance_m(geohash_decode(from.score),
                                          geohash_decode(to.score)) /
                           unit_m);
}

static void
reply_positions(struct cmd_call *call,
                void (*reply_found)(struct reply *, struct geo_point),
                void (*reply_missing)(struct reply *))
{
    const struct collection *zset = cmd_open_read(call, &call->key, TYPE_ZSET);
    struct element member;
    uint32_t at;

    if (zset == NULL) return;
    reply_array(call->reply, call->arg_count - 2);
    for (at = 2; at < call->arg_count; at++) {
        if (collection_find(zset, call->args[at], &member)) {
            reply_found(call->reply, geohash_decode(member.score));
        } else {
            reply_missing(call->reply);
        }
    }
}

static void
reply_geohash(struct reply *reply, struct geo_point point)
{
    char text[GEOHASH_TEXT_BYTES];

    geohash_text(point, text);
    reply_bulk(reply, bytes_of(text, sizeof(text)));
}

static void
run_geohash(struct cmd_call *call)
{
    reply_positions(call, reply_geohash, reply_null);
}

static void
run_geopos(struct cmd_call *call)
{
    reply_positions(call, geo_reply_point, reply_null_array);
}

/* clang-format off */
const struct cmd_spec cmd_geo_table[] = {
    {.name = "geoadd", .group = "geo",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_geoadd, .acl = "write geo slow",
     .key_spec = "RW update", .since = "3.2.0",
     .complexity = "O(log N) per member",
     .summary = "Adds members or updates their positions.",
     .syntax = "key [NX | XX] [CH] longitude latitude member [longitude "
               "latitude member ...]"},
    {.name = "geodist", .group = "geo",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_geodist, .acl = "read geo slow",
     .key_spec = "RO access", .since = "3.2.0",
     .complexity = "O(log N)",
     .summary = "Returns the distance between two members.",
     .syntax = "key member1 member2 [M | KM | FT | MI]"},
    {.name = "geohash", .group = "geo",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_geohash, .acl = "read geo slow",
     .key_spec = "RO access", .since = "3.2.0",
     .complexity = "O(log N) per member",
     .summary = "Returns positions as geohash strings.",
     .syntax = "key [member [member ...]]"},
    {.name = "geopos", .group = "geo",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_geopos, .acl = "read geo slow",
     .key_spec = "RO access", .since = "3.2.0",
     .complexity = "O(log N) per member",
     .summary = "Returns positions as longitude and latitude.",
     .syntax = "key [member [member ...]]"},
    {.name = NULL},
};
/* clang-format on */
