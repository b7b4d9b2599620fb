#include "coord/scatter/scan_window.h"

#include "coord/op.h"
#include "coord/route.h"
#include "coord/scatter/primary_slots.h"
#include "redis/command/server/cluster/cluster.h"
#include "storage/store/moving.h"

#include <inttypes.h>
#include <stdio.h>

enum { FIRST_OPTION = 2, LOCAL_SLOTS_MAX = 256 };

struct parts *
scan_window_requests(struct coord *coord, const struct cmd_call *call,
                     enum join join, struct store_span window, uint64_t count)
{
    struct parts *parts = parts_new(join, 2);
    uint32_t primaries;
    const struct primary_slots *all = primary_slots_all(coord, &primaries);
    uint8_t bitmap[SLOT_COUNT / 8];
    struct buf head = {0};

    for (uint32_t i = 0; i < primaries; i++) {
        struct part *part;

        if (primary_slots_write(&all[i], window, bitmap) == 0) continue;
        part = parts_add(parts, all[i].number);
        part->db = (uint8_t)call->client->db;
        parts->has_gap |= all[i].number == RING_NOBODY;
        head.used = 0;
        wire_put_u64(&head, window.cursor);
        wire_put_u64(&head, count);
        wire_put_raw(&head, bytes_of(bitmap, sizeof(bitmap)));
        parts_put_args(part,
                       (const struct bytes[]){BYTES_LIT("kula.scan_ahead"),
                                              buf_bytes(&head)},
                       FIRST_OPTION);
        parts_put_args(part, call->args + FIRST_OPTION,
                       call->arg_count - FIRST_OPTION);
    }
    buf_deinit(&head);
    if (parts->count > 0 && !parts->has_gap) return parts;
    parts_free(parts);
    return NULL;
}

uint64_t
scan_window_open(struct wire_reader *reply, uint32_t switches)
{
    uint64_t end;

    if (wire_u8(reply) != '#' || wire_u32(reply) != switches) return 0;
    end = wire_u64(reply);
    if (reply->is_bad) return 0;
    return end != 0 ? end : SCAN_WINDOW_END;
}

/* Find the end of a window, by taking this node's slots as a sample of all.
 * Return false if the window is short, and all here. */
static bool
measure(struct coord *coord, uint32_t db, uint64_t count,
        struct store_span *window)
{
    /* The margin keeps most windows above COUNT, despite the sampling. */
    double wanted = (double)count * 1.125, keys = 0;
    double share = 1 - (double)(window->cursor & UINT32_MAX) / 0x1p32;
    uint32_t slots = 0, own = 0;

    window->end = coord->view->slot_count;
    if (primary_slots_own(coord)->count == 0) return true;
    for (window->end = (uint32_t)(window->cursor >> 32);
         window->end < coord->view->slot_count &&
         (keys == 0 || keys * slots < wanted * own);
         window->end++, share = 1) {
        uint32_t slot = window->end;

        if (window->skipped != NULL && shards_has(window->skipped, slot))
            continue;
        slots++;
        if (!route_has_whole_slot(coord, slot)) continue;
        own++;
        keys += share * (double)store_slot_keys(coord->store, slot, db);
    }
    return own < slots || slots > LOCAL_SLOTS_MAX;
}

struct parts *
scan_window_plan(struct coord *coord, const struct cmd_call *call,
                 uint64_t cursor, uint64_t count)
{
    struct store_span window = {
        .cursor = store_scan_position(coord->store, cursor),
        .skipped = cluster_foreign_slots(call),
    };
    struct parts *parts;

    if (window.cursor >> 32 >= coord->view->slot_count ||
        !measure(coord, call->client->db, count, &window))
        return NULL;
    parts = scan_window_requests(coord, call, JOIN_WINDOW, window, count);
    if (parts == NULL) return NULL;
    parts->cursor = cursor;
    parts->until = window.end;
    return parts;
}

/* Append the names before `end` as bulk strings, and return their number. */
static uint64_t
take_names(const struct store *store, const struct part *part, uint64_t end,
           struct buf *out)
{
    struct wire_reader in = wire_reader(buf_bytes(&part->reply));
    uint64_t count = 0;

    (void)scan_window_open(&in, store_switches(store));
    while (in.at < in.end && !in.is_bad) {
        struct store_key key = store_key(store, part->db, wire_bytes(&in));

        if (in.is_bad || scan_window_position(&key) >= end) continue;
        buf_must_printf(out, "$%zu\r\n", key.name.size);
        wire_put_raw(out, key.name);
        wire_put_raw(out, BYTES_LIT("\r\n"));
        count++;
    }
    return count;
}

bool
scan_window_join(const struct coord *coord, struct op *op)
{
    const struct parts *parts = op->parts;
    const struct store *store = coord->store;
    uint64_t end = parts->until < coord->view->slot_count
                       ? (uint64_t)parts->until << 32
                       : SCAN_WINDOW_END;
    uint64_t count = 0;
    struct buf names = {0};
    char cursor[24];

    for (uint32_t i = 0; i < parts->count; i++) {
        struct wire_reader in = wire_reader(buf_bytes(&parts->part[i].reply));

        end = min_u64(end, scan_window_open(&in, op->switches));
    }
    for (uint32_t i = 0; i < parts->count && end != 0; i++)
        count += take_names(store, &parts->part[i], end, &names);
    (void)snprintf(cursor, sizeof(cursor), "%" PRIu64,
                   store_scan_cursor(store, parts->cursor,
                                     end != SCAN_WINDOW_END ? end : 0));
    if (end != 0 && !store_is_switching(store) &&
        op->switches == store_switches(store)) {
        buf_must_printf(&op->reply, "*2\r\n$%zu\r\n%s\r\n*%" PRIu64 "\r\n",
                        strlen(cursor), cursor, count);
        wire_put_raw(&op->reply, buf_bytes(&names));
    }
    buf_deinit(&names);
    return op->reply.used > 0;
}
