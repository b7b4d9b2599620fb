#include "coord/txn/cross_scan.h"

#include "coord/scatter/scan_window.h"
#include "coord/txn/cross_stage.h"
#include "redis/command/data/scan.h"
#include "storage/store/moving.h"

#include <stdlib.h>

enum { STEP_FIRST = 1024, STEP_MAX = 16384, LEASES_MAX = 256 };
enum { FIRST_OPTION = 2 };

struct scanned_key {
    uint64_t position;
    struct extent name;
};

#define found_keys(scan) CROSS_ITEMS(scanned_key, (scan)->found)
#define found_count(scan) CROSS_COUNT(scanned_key, (scan)->found)

/* Return false unless the call is a valid SCAN that can read ahead. */
static bool
parse(const struct cross *cross, struct cmd_call call, uint64_t *cursor,
      struct scan_options *options)
{
    struct reply error;
    bool is_valid;

    if (!call.is_in_script || coord_is_alone(cross->coord) ||
        ring_view_map(cross->coord->view) == NULL ||
        strcmp(call.spec->name, "scan") != 0)
        return false;
    reply_init(&error);
    call.reply = &error;
    is_valid = scan_read_cursor(call.args[1], cursor) &&
               scan_parse_options(&call, FIRST_OPTION, options);
    reply_deinit(&error);
    return is_valid;
}

/* Return true if the call asks for the page after the last one. */
static bool
continues(const struct cross_scan *scan, const struct cmd_call *call,
          uint64_t cursor)
{
    struct wire_reader options = wire_reader(buf_bytes(&scan->options));

    for (uint32_t i = FIRST_OPTION; i < call->arg_count; i++) {
        if (!bytes_equal(wire_bytes(&options), call->args[i])) return false;
    }
    return wire_is_done(&options) && scan->db == call->client->db &&
           scan->switches == store_switches(call->store) &&
           scan->at == store_scan_position(call->store, cursor);
}

bool
cross_scan_page(struct cross *cross, const struct cmd_call *call,
                struct reply *reply)
{
    struct cross_scan *scan = &cross->scan;
    const struct scanned_key *keys = found_keys(scan);
    struct scan_options options;
    uint64_t cursor;
    size_t place;

    if (scan->at >= scan->end || !parse(cross, *call, &cursor, &options) ||
        !continues(scan, call, cursor))
        return false;
    place = reply_defer(reply);
    scan->at = scan->end;
    for (scan->page = scan->next; scan->next < found_count(scan);
         scan->next++) {
        const struct scanned_key *key = &keys[scan->next];

        /* A cursor cannot separate keys with one position. */
        if (key->position >= scan->end ||
            (scan->next - scan->page >= options.count &&
             key->position != key[-1].position)) {
            scan->at = min_u64(key->position, scan->end);
            break;
        }
        reply_bulk(reply, extent_bytes(&scan->names, key->name));
    }
    cursor = store_scan_cursor(call->store, cursor,
                               scan->at != SCAN_WINDOW_END ? scan->at : 0);
    scan_finish_reply(reply, place, cursor, scan->next - scan->page);
    return true;
}

/* ---- Reading ---- */

uint64_t
cross_scan_take_reply(struct cross *cross, struct bytes reply)
{
    struct cross_scan *scan = &cross->scan;
    struct wire_reader in = wire_reader(reply);
    uint64_t end = scan_window_open(&in, scan->switches);

    if (end == 0) return 0;
    while (in.at < in.end && !in.is_bad) {
        struct store_key key =
            store_key(cross->coord->store, scan->db, wire_bytes(&in));
        struct scanned_key found = {.position = scan_window_position(&key)};

        if (found.position < scan->at) continue;
        found.name = cross_keep(cross, &scan->names, key.name);
        if (!cross_append(cross, &scan->found, &found, sizeof(found))) return 0;
    }
    return in.is_bad ? 0 : end;
}

static int
compare_positions(const void *left, const void *right)
{
    const struct scanned_key *a = left, *b = right;

    return (a->position > b->position) - (a->position < b->position);
}

bool
cross_scan_read(struct cross *cross, const struct cmd_call *call)
{
    struct cross_scan *scan = &cross->scan;
    uint32_t step = scan->step;
    struct scan_options options;
    struct parts *parts;
    uint64_t cursor;
    bool is_scan = parse(cross, *call, &cursor, &options);

    step = is_scan && step > 0 && continues(scan, call, cursor) ? 4 * step
                                                                : STEP_FIRST;
    cross_scan_forget(cross);
    if (!is_scan) return false;
    scan->step = (uint32_t)min_u64(step, STEP_MAX);
    scan->db = call->client->db;
    scan->switches = store_switches(call->store);
    scan->at = store_scan_position(call->store, cursor);
    for (uint32_t i = FIRST_OPTION; i < call->arg_count; i++) {
        if (!cross_reserve(cross, &scan->options, call->args[i].size))
            return false;
        wire_put_bytes(&scan->options, call->args[i]);
    }
    parts = scan_window_requests(
        cross->coord, call, JOIN_TRANSACTION,
        (struct store_span){.cursor = scan->at,
                            .end = cross->coord->view->slot_count},
        max_u64(scan->step, (uint64_t)options.count));
    if (parts == NULL || !cross_round(cross, parts)) return false;
    scan->end = SCAN_WINDOW_END;
    for (uint32_t i = 0; i < parts->count; i++)
        scan->end = min_u64(
            scan->end,
            cross_scan_take_reply(cross, buf_bytes(&parts->part[i].reply)));
    if (scan->found.used > 0)
        qsort(scan->found.data, found_count(scan), sizeof(struct scanned_key),
              compare_positions);
    return scan->at < scan->end;
}

/* ---- The script's other commands ---- */

/* A conflict matters only if the script uses that key, and then recurs. */
void
cross_scan_lease_ahead(struct cross *cross, struct cmd_call *call)
{
    struct cross_scan *scan = &cross->scan;
    uint32_t first = (uint32_t)max_u64(scan->page, scan->leased);
    uint32_t keys[LEASES_MAX], count = 0;
    const struct scanned_key *found;
    const struct store_key *used;

    if (first >= scan->next || cross->nest.is_dry || !cross_is_running(cross) ||
        !cmd_locate(call, false))
        return;
    used = cmd_located_keys(call, &count);
    if (count == 0 || used->db != scan->db) return;
    found =
        bsearch(&(struct scanned_key){.position = scan_window_position(used)},
                found_keys(scan) + first, scan->next - first, sizeof(*found),
                compare_positions);
    if (found == NULL) return;
    scan->leased = (uint32_t)(found - found_keys(scan));
    for (count = 0; count < LEASES_MAX && scan->leased < found_count(scan) &&
                    found[count].position < scan->end;
         count++, scan->leased++) {
        struct store_key key =
            store_key(call->store, scan->db,
                      extent_bytes(&scan->names, found[count].name));

        keys[count] = cross_add_key(cross, &key);
        if (keys[count] == KEY_SET_NONE || !cross_place_key(cross, keys[count]))
            return;
    }
    /* cppcheck-suppress uninitvar ; it reads only the first count keys */
    cross_lease_some(cross, keys, count);
    if (cross->ending == CROSS_RESTART || cross->ending == CROSS_LOCKED ||
        (cross->ending == CROSS_RETRY && cross->has_committed))
        cross_revive(cross);
}

void
cross_scan_forget(struct cross *cross)
{
    struct cross_scan *scan = &cross->scan;

    buf_deinit(&scan->options);
    buf_deinit(&scan->found);
    buf_deinit(&scan->names);
    *scan = (struct cross_scan){0};
}
