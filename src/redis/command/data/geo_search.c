/*
 * GEOSEARCH, GEOSEARCHSTORE and the older GEORADIUS family. A search walks the
 * score ranges that cover its area and tests each member's exact position.
 */
#include "base/memory.h"
#include "redis/command/data.h"
#include "redis/command/data/elements.h"
#include "redis/command/data/geo.h"

#include <stdlib.h>

enum centre { CENTRE_UNSET, CENTRE_MEMBER, CENTRE_POINT };
enum shape { SHAPE_UNSET, SHAPE_CIRCLE, SHAPE_BOX, SHAPE_POLYGON };
enum order { UNSORTED, NEAREST_FIRST, FARTHEST_FIRST };

struct match {
    struct bytes name; /* borrowed from the source */
    double score, distance_m;
};

struct search {
    struct cmd_call *call;
    const struct collection *source;
    bool is_geosearch; /* rather than GEORADIUS, whose options differ */
    enum centre centre;
    enum shape shape;
    struct geo_area area;
    struct buf vertices; /* struct geo_point */
    double unit_m;
    enum order order;
    int64_t limit; /* 0: none */
    bool takes_any, with_distance, with_hash, with_point, stores_distance;
    uint32_t destination; /* argument index; 0: reply with the matches */
    struct match *matches;
    size_t count, capacity;
    bool has_failed;
};

/* ---- arguments ---- */

static bool
parse_member(struct search *search, uint32_t at)
{
    struct element member;

    search->centre = CENTRE_MEMBER;
    if (collection_count(search->source) == 0) return true; /* finds nothing */
    if (!collection_find(search->source, search->call->args[at], &member)) {
        return arguments_fail(search->call,
                              "ERR could not decode requested zset member");
    }
    search->area.centre = geohash_decode(member.score);
    return true;
}

static bool
parse_point(struct search *search, uint32_t at)
{
    search->centre = CENTRE_POINT;
    return geo_point_arg(search->call, at, &search->area.centre);
}

static bool
parse_circle(struct search *search, uint32_t at)
{
    struct cmd_call *call = search->call;
    double radius;

    if (!arguments_double(call, at, "ERR need numeric radius", &radius))
        return false;
    if (radius < 0)
        return arguments_fail(call, "ERR radius cannot be negative");
    if (!geo_unit_arg(call, at + 1, &search->unit_m)) return false;
    search->shape = SHAPE_CIRCLE;
    search->area.half_width_m = radius * search->unit_m;
    search->area.half_height_m = search->area.half_width_m;
    return true;
}

static bool
parse_box(struct search *search, uint32_t at)
{
    struct cmd_call *call = search->call;
    double width, height;

    if (!arguments_double(call, at, "ERR need numeric width", &width) ||
        !arguments_double(call, at + 1, "ERR need numeric height", &height)) {
        return false;
    }
    if (width < 0 || height < 0)
        return arguments_fail(call, "ERR height or width cannot be negative");
    if (!geo_unit_arg(call, at + 2, &search->unit_m)) return false;
    search->shape = SHAPE_BOX;
    search->area.is_box = true;
    search->area.half_width_m = width * search->unit_m / 2;
    search->area.half_height_m = height * search->unit_m / 2;
    return true;
}

/* Parse the number of vertices at *at, and move *at past them. */
static bool
parse_polygon(struct search *search, uint32_t *at)
{
    struct cmd_call *call = search->call;
    struct geo_point vertex;
    int64_t count, i;

    if (!arguments_int_between(call, (*at)++, INT64_MIN, INT64_MAX,
                               "ERR invalid number of vertices", &count))
        return false;
    if (count < 3 || count > (call->arg_count - *at) / 2) {
        return arguments_fail(
            call, "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
    }
    search->vertices.used = 0;
    for (i = 0; i < count; i++, *at += 2) {
        if (!geo_point_arg(call, *at, &vertex)) return false;
        if (buf_add(&search->vertices, &vertex, sizeof(vertex)) != ERR_OK) {
            data_no_memory(call);
            return false;
        }
    }
    search->shape = SHAPE_POLYGON;
    search->centre = CENTRE_POINT;
    search->unit_m = 1;
    search->area =
        geohash_polygon((void *)search->vertices.data, (uint32_t)count);
    return true;
}

static bool
parse_limit(struct search *search, uint32_t at)
{
    return cmd_int_arg(search->call, at, &search->limit) &&
           (search->limit > 0 ||
            arguments_fail(search->call, "ERR COUNT must be > 0"));
}

static bool
parse_flag(struct search *search, struct bytes word)
{
    if (bytes_is_nocase(word, "withdist")) {
        search->with_distance = true;
    } else if (bytes_is_nocase(word, "withhash")) {
        search->with_hash = true;
    } else if (bytes_is_nocase(word, "withcoord")) {
        search->with_point = true;
    } else if (bytes_is_nocase(word, "any")) {
        search->takes_any = true;
    } else if (bytes_is_nocase(word, "asc")) {
        search->order = NEAREST_FIRST;
    } else if (bytes_is_nocase(word, "desc")) {
        search->order = FARTHEST_FIRST;
    } else if (search->is_geosearch && search->destination != 0 &&
               bytes_is_nocase(word, "storedist")) {
        search->stores_distance = true;
    } else {
        return false;
    }
    return true;
}

/* If argument *at is this option with its values, move *at past them. */
static bool
take(const struct cmd_call *call, uint32_t *at, const char *name,
     uint32_t values)
{
    if (*at + values >= call->arg_count || !cmd_arg_is(call, *at, name))
        return false;
    *at += 1 + values;
    return true;
}

static bool
parse_option(struct search *search, uint32_t *at)
{
    struct cmd_call *call = search->call;
    uint32_t value = *at + 1;

    if (take(call, at, "count", 1)) return parse_limit(search, value);
    if (search->is_geosearch &&
        (search->shape == SHAPE_POLYGON ||
         (search->shape == SHAPE_UNSET && search->centre == CENTRE_UNSET)) &&
        take(call, at, "bypolygon", 2)) {
        *at = value;
        return parse_polygon(search, at);
    }
    if (search->is_geosearch && search->shape != SHAPE_POLYGON) {
        if (search->centre != CENTRE_POINT && take(call, at, "frommember", 1))
            return parse_member(search, value);
        if (search->centre != CENTRE_MEMBER && take(call, at, "fromlonlat", 2))
            return parse_point(search, value);
        if (search->shape != SHAPE_BOX && take(call, at, "byradius", 2))
            return parse_circle(search, value);
        if (search->shape != SHAPE_CIRCLE && take(call, at, "bybox", 3))
            return parse_box(search, value);
    } else if (!search->is_geosearch && (call->spec->flags & CMD_WRITE) &&
               (take(call, at, "store", 1) || take(call, at, "storedist", 1))) {
        search->destination = value;
        search->stores_distance = cmd_arg_is(call, value - 1, "storedist");
        return true;
    }
    return parse_flag(search, call->args[(*at)++]) ||
           arguments_syntax_error(call);
}

static bool
parse_options(struct search *search, uint32_t at)
{
    struct cmd_call *call = search->call;

    while (at < call->arg_count) {
        if (!parse_option(search, &at)) return false;
    }
    if (search->destination != 0 &&
        (search->with_distance || search->with_hash || search->with_point)) {
        reply_errorf(call->reply,
                     "ERR %s is not compatible with WITHDIST, WITHHASH and "
                     "WITHCOORD options",
                     search->is_geosearch ? "GEOSEARCHSTORE"
                                          : "STORE option in GEORADIUS");
        return false;
    }
    if (search->is_geosearch &&
        (search->centre == CENTRE_UNSET || search->shape == SHAPE_UNSET)) {
        reply_errorf(call->reply,
                     "ERR exactly one of %s can be specified for %.*s",
                     search->centre == CENTRE_UNSET ? "FROMMEMBER or FROMLONLAT"
                                                    : "BYRADIUS and BYBOX",
                     (int)call->args[0].size, call->args[0].data);
        return false;
    }
    return !search->takes_any || search->limit > 0 ||
           arguments_fail(call, "ERR the ANY argument requires COUNT argument");
}

/* The source, and the key after the last STORE or STOREDIST. */
static int32_t
find_keys_from(const struct bytes *args, uint32_t count, uint32_t first_option,
               uint32_t *at)
{
    int32_t found = 1;
    uint32_t i;

    at[0] = 1;
    for (i = first_option; i + 1 < count; i++) {
        if (bytes_is_nocase(args[i], "store") ||
            bytes_is_nocase(args[i], "storedist")) {
            at[1] = ++i;
            found = 2;
        }
    }
    return found;
}

static int32_t
find_georadius_keys(const struct bytes *args, uint32_t count, uint32_t *at)
{
    return find_keys_from(args, count, 6, at);
}

static int32_t
find_bymember_keys(const struct bytes *args, uint32_t count, uint32_t *at)
{
    return find_keys_from(args, count, 5, at);
}

/* ---- searching ---- */

static bool
wants_more(const struct search *search)
{
    return !search->has_failed &&
           (!search->takes_any || search->count < (uint64_t)search->limit);
}

static bool
visit_candidate(void *context, const struct element *member)
{
    struct match match = {member->name, member->score, 0}, *matches;
    struct search *search = context;

    if (!geohash_contains(&search->area, geohash_decode(member->score),
                          &match.distance_m)) {
        return true;
    }
    matches = elements_grow(search->call, search->matches, search->count,
                            &search->capacity, sizeof(match));
    search->has_failed = matches == NULL;
    if (matches == NULL) return false;
    search->matches = matches;
    matches[search->count++] = match;
    return wants_more(search);
}

static uint64_t
count_below(const struct collection *zset, double score)
{
    return collection_rank(zset, BY_SCORE, &(struct element){.score = score},
                           false);
}

static int
compare_nearest(const void *a, const void *b)
{
    const struct match *one = a, *two = b;

    if (one->distance_m != two->distance_m)
        return one->distance_m < two->distance_m ? -1 : 1;
    return bytes_compare(one->name, two->name);
}

static int
compare_farthest(const void *a, const void *b)
{
    const struct match *one = a, *two = b;

    return one->distance_m != two->distance_m ? compare_nearest(b, a)
                                              : compare_nearest(a, b);
}

static void
find_matches(struct search *search)
{
    struct score_range ranges[GEOHASH_RANGES_MAX];
    uint32_t count = geohash_cover(&search->area, ranges), i;

    for (i = 0; i < count && wants_more(search); i++) {
        uint64_t first = count_below(search->source, ranges[i].from);
        uint64_t end = count_below(search->source, ranges[i].below);

        collection_walk(search->source, first, end - first, false,
                        visit_candidate, search);
    }
    if (search->order == UNSORTED && search->limit > 0 && !search->takes_any)
        search->order = NEAREST_FIRST;
    if (search->order != UNSORTED && search->count > 1) {
        qsort(search->matches, search->count, sizeof(*search->matches),
              search->order == NEAREST_FIRST ? compare_nearest
                                             : compare_farthest);
    }
    if (search->limit > 0)
        search->count = (size_t)min_u64(search->count, (uint64_t)search->limit);
}

static void
reply_matches(const struct search *search)
{
    int extras = search->with_distance + search->with_hash + search->with_point;
    struct reply *reply = search->call->reply;
    size_t i;

    reply_array(reply, (int64_t)search->count);
    for (i = 0; i < search->count && !reply->is_broken; i++) {
        const struct match *match = &search->matches[i];

        if (extras > 0) reply_array(reply, 1 + extras);
        reply_bulk(reply, match->name);
        if (search->with_distance)
            geo_reply_distance(reply, match->distance_m / search->unit_m);
        if (search->with_hash) reply_int(reply, (int64_t)match->score);
        if (search->with_point)
            geo_reply_point(reply, geohash_decode(match->score));
    }
}

static void
store_matches(const struct search *search)
{
    struct cmd_call *call = search->call;
    struct store_key key = cmd_key(call, search->destination);
    struct collection *zset = cmd_open_new(call, &key, TYPE_ZSET, false);
    size_t i;

    if (zset == NULL) return;
    for (i = 0; i < search->count; i++) {
        const struct match *match = &search->matches[i];

        (void)elements_store(call, zset, match->name,
                             search->stores_distance
                                 ? match->distance_m / search->unit_m
                                 : match->score);
    }
    reply_int(call->reply, (int64_t)search->count);
}

static void
run_search(struct search *search)
{
    if (collection_count(search->source) > 0) find_matches(search);
    if (search->has_failed) {
        data_no_memory(search->call);
    } else if (search->destination != 0) {
        store_matches(search);
    } else {
        reply_matches(search);
    }
}

static void
finish(struct search *search, uint32_t first_option)
{
    if (parse_options(search, first_option)) run_search(search);
    mem_free(search->matches);
    effects_repay(search->call);
    buf_deinit(&search->vertices);
}

/* ---- handlers ---- */

static bool
open_source(struct search *search, uint32_t at)
{
    struct store_key key = cmd_key(search->call, at);

    search->source = cmd_open_read(search->call, &key, TYPE_ZSET);
    return search->source != NULL;
}

static void
run_georadius(struct cmd_call *call)
{
    struct search search = {.call = call};

    if (open_source(&search, 1) && parse_point(&search, 2) &&
        parse_circle(&search, 4)) {
        finish(&search, 6);
    }
}

static void
run_georadiusbymember(struct cmd_call *call)
{
    struct search search = {.call = call};

    if (!open_source(&search, 1) || !parse_member(&search, 2)) return;
    /* Redis ignores the radius if the key is missing. */
    if (collection_count(search.source) == 0 || parse_circle(&search, 3))
        finish(&search, 5);
}

static void
run_geosearch(struct cmd_call *call)
{
    struct search search = {.call = call, .is_geosearch = true};

    if (open_source(&search, 1)) finish(&search, 2);
}

static void
run_geosearchstore(struct cmd_call *call)
{
    struct search search = {
        .call = call, .is_geosearch = true, .destination = 1};

    if (open_source(&search, 2)) finish(&search, 3);
}

/* clang-format off */
const struct cmd_spec cmd_geo_search_table[] = {
    {.name = "georadius", .group = "geo",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_MOVABLEKEYS,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .find_keys = find_georadius_keys,
     .span = CMD_SPAN_SELECT_SECOND,
     .run = run_georadius, .acl = "write geo slow",
     .since = "3.2.0",
     .complexity = "O(log N + M log M) for M members near the area",
     .summary = "Returns or stores the members near a position.",
     .syntax = "key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] "
               "[WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC | DESC] [STORE"
               " key | STOREDIST key]"},
    {.name = "georadius_ro", .group = "geo",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_georadius, .acl = "read geo slow",
     .key_spec = "RO access", .since = "3.2.10",
     .complexity = "O(log N + M log M) for M members near the area",
     .summary = "Returns the members near a position.",
     .syntax = "key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] "
               "[WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC | DESC]"},
    {.name = "georadiusbymember", .group = "geo",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_MOVABLEKEYS,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .find_keys = find_bymember_keys,
     .span = CMD_SPAN_SELECT_SECOND,
     .run = run_georadiusbymember, .acl = "write geo slow",
     .since = "3.2.0",
     .complexity = "O(log N + M log M) for M members near the area",
     .summary = "Returns or stores the members near a member.",
     .syntax = "key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] "
               "[WITHHASH] [COUNT count [ANY]] [ASC | DESC] [STORE key | "
               "STOREDIST key]"},
    {.name = "georadiusbymember_ro", .group = "geo",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_georadiusbymember, .acl = "read geo slow",
     .key_spec = "RO access", .since = "3.2.10",
     .complexity = "O(log N + M log M) for M members near the area",
     .summary = "Returns the members near a member.",
     .syntax = "key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] "
               "[WITHHASH] [COUNT count [ANY]] [ASC | DESC]"},
    {.name = "geosearch", .group = "geo",
     .args_min = 7, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_geosearch, .acl = "read geo slow",
     .key_spec = "RO access", .since = "6.2.0",
     .complexity = "O(log N + M log M) for M members near the area",
     .summary = "Returns the members in a circle, box or polygon.",
     .syntax = "key [FROMMEMBER member | FROMLONLAT longitude latitude] "
               "<BYRADIUS radius <M | KM | FT | MI> | BYBOX width height <M |"
               " KM | FT | MI> | BYPOLYGON count <longitude latitude [longitude"
               " latitude ...]>> [COUNT count [ANY]] [ASC | DESC] [WITHCOORD] "
               "[WITHDIST] [WITHHASH]"},
    {.name = "geosearchstore", .group = "geo",
     .args_min = 8, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 2, .key_step = 1,
     .span = CMD_SPAN_SELECT_FIRST,
     .run = run_geosearchstore, .acl = "write geo slow",
     .since = "6.2.0",
     .complexity = "O(log N + M log M) for M members near the area",
     .summary = "Stores the members in a circle, box or polygon.",
     .syntax = "destination source [FROMMEMBER member | FROMLONLAT longitude "
               "latitude] <BYRADIUS radius <M | KM | FT | MI> | BYBOX width "
               "height <M | KM | FT | MI> | BYPOLYGON count <longitude latitude "
               "[longitude latitude ...]>> [COUNT count [ANY]] [ASC | DESC] "
               "[STOREDIST]"},
    {.name = NULL},
};
/* clang-format on */
