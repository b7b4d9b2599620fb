/*
 * KULA.DUMP returns a small value whole, and a large collection in pieces. If
 * its epoch changes between pieces, it is read again in one piece.
 */
#include "ctl/migrate/fetch.h"

#include "ctl/gather.h"
#include "storage/rdb/reader.h"

#include <stdio.h>
#include <stdlib.h>

#define FIRST_CURSOR BYTES_LIT("0-0")

enum { AT_CURSOR, AT_EPOCH, AT_EXPIRY, AT_PAYLOAD }; /* in the reply */

/* ---- names ---- */

static bool
visit_names(const redisReply *names, uint32_t db, fetch_key_visitor *visit,
            void *context)
{
    struct key_name keys[FETCH_KEYS_MAX];
    size_t at = 0;

    while (at < value_count(names)) {
        uint32_t count = 0;

        while (count < FETCH_KEYS_MAX && at < value_count(names))
            keys[count++] =
                (struct key_name){db, value_bytes(value_at(names, at++))};
        if (!visit(context, keys, count)) return false;
    }
    return true;
}

bool
fetch_scan_database(struct pipeline *server, uint32_t db,
                    fetch_key_visitor *visit, void *context)
{
    struct bytes cursor = BYTES_LIT("0");
    redisReply *step = NULL;
    bool is_ok;

    do {
        redisReply *previous = step;

        step = pipeline_call(server, db,
                             PIPELINE_WORDS(BYTES_LIT("SCAN"), cursor,
                                            BYTES_LIT("COUNT"),
                                            BYTES_LIT("1000")));
        freeReplyObject(previous);
        is_ok = step != NULL &&
                pipeline_expect(server, step, REDIS_REPLY_ARRAY) &&
                visit_names(value_at(step, 1), db, visit, context);
        cursor = value_bytes(value_at(step, 0));
    } while (is_ok && !bytes_equal(cursor, BYTES_LIT("0")));
    freeReplyObject(step);
    return is_ok;
}

bool
fetch_scan(struct pipeline *server, fetch_key_visitor *visit, void *context)
{
    uint32_t db;

    for (db = 0; db < server->db_count; db++) {
        if (!fetch_scan_database(server, db, visit, context)) return false;
    }
    return true;
}

/* Return the highest database in which a reachable node has keys. */
static uint64_t
last_database(const struct ctl *ctl)
{
    struct gather gather;
    uint64_t last = 0;

    (void)gather_run(&gather, ctl, 2, (const char *[]){"INFO", "keyspace"});
    for (uint32_t i = 0; i < gather.count; i++) {
        const char *line = value_bytes(gather.nodes[i].answer).data;

        while ((line = strstr(line, "\ndb")) != NULL)
            last = max_u64(last, strtoull(line += 3, NULL, 10));
    }
    gather_deinit(&gather);
    return last;
}

bool
fetch_check_databases(const struct ctl *ctl, struct failure *failure)
{
    uint64_t last = last_database(ctl);
    char db[NUMBER_INT_ROOM];
    struct peer peer;

    if (last == 0) return true;
    (void)snprintf(db, sizeof(db), "%llu", (unsigned long long)last);
    if (peer_open_first(&peer, ctl))
        freeReplyObject(peer_call(&peer, 2, (const char *[]){"SELECT", db}));
    peer_close(&peer);
    return strstr(peer.error, "DB index is out of range") == NULL ||
           failure_set(failure, CTL_REFUSED,
                       "the ring has keys in database %s, which this node "
                       "lacks; use a node whose `databases` is above %s",
                       db, db);
}

bool
fetch_each(const struct key_list *list, fetch_key_visitor *visit, void *context)
{
    uint32_t at;

    for (at = 0; at < list->count; at += FETCH_KEYS_MAX) {
        if (!visit(context, list->keys + at,
                   (uint32_t)min_u64(list->count - at, FETCH_KEYS_MAX)))
            return false;
    }
    return true;
}

/* ---- values ---- */

struct batch {
    struct fetch *fetch;
    const struct key_name *keys;
    bool is_large[FETCH_KEYS_MAX];
    bool is_first, is_last; /* of the piece that is being visited */
};

static bool
is_last_piece(const redisReply *piece)
{
    return bytes_equal(value_bytes(value_at(piece, AT_CURSOR)), FIRST_CURSOR);
}

/* Join the pieces into one key. */
static bool
pass_item(void *context, const struct rdb_item *item)
{
    const struct batch *batch = context;

    if (item->kind == RDB_KEY && !batch->is_first) return true;
    if ((item->kind == RDB_KEY_END || item->kind == RDB_STREAM) &&
        !batch->is_last)
        return true;
    return batch->fetch->visit(batch->fetch->context, item);
}

static bool
visit_piece(struct batch *batch, const redisReply *piece, bool is_first)
{
    struct fetch *fetch = batch->fetch;
    struct rdb_key key = {.name = batch->keys[fetch->index].name,
                          .db = batch->keys[fetch->index].db,
                          .expire_ms =
                              value_number(value_at(piece, AT_EXPIRY))};
    struct rdb_input input;

    batch->is_first = is_first;
    batch->is_last = is_last_piece(piece);
    if (!pipeline_expect(fetch->server, piece, REDIS_REPLY_ARRAY)) return false;
    return (rdb_open_payload(&input,
                             value_bytes(value_at(piece, AT_PAYLOAD))) &&
            rdb_read_payload(&input, key, pass_item, batch)) ||
           failure_set(fetch->server->failure, CTL_DAMAGED,
                       "a value from the %s: %s", fetch->server->name,
                       input.error);
}

static redisReply *
ask_piece(const struct batch *batch, struct bytes cursor)
{
    const struct key_name *key = &batch->keys[batch->fetch->index];

    return pipeline_call(
        batch->fetch->server, (uint32_t)key->db,
        PIPELINE_WORDS(BYTES_LIT("KULA.DUMP"), key->name, cursor));
}

static bool
fetch_large(struct batch *batch)
{
    redisReply *piece = ask_piece(batch, FIRST_CURSOR);
    bool is_first = true;

    while (piece != NULL && piece->type != REDIS_REPLY_NIL &&
           visit_piece(batch, piece, is_first) && !batch->is_last) {
        redisReply *next =
            ask_piece(batch, value_bytes(value_at(piece, AT_CURSOR)));

        is_first = value_number(value_at(next, AT_EPOCH)) !=
                       value_number(value_at(piece, AT_EPOCH)) ||
                   value_count(next) == 0;
        freeReplyObject(piece);
        piece = next;
        if (piece == NULL || !is_first) continue;
        batch->fetch->discard(batch->fetch->context);
        freeReplyObject(piece);
        piece = ask_piece(batch, BYTES_LIT("all"));
    }
    freeReplyObject(piece);
    return batch->fetch->server->failure->code == CTL_OK;
}

static bool
take_first_piece(void *context, const struct pipeline_step *step,
                 redisReply **reply)
{
    struct batch *batch = context;

    batch->fetch->index = step->tag;
    if ((*reply)->type == REDIS_REPLY_NIL) return true;
    batch->is_large[step->tag] =
        (*reply)->type == REDIS_REPLY_ARRAY && !is_last_piece(*reply);
    return batch->is_large[step->tag] || visit_piece(batch, *reply, true);
}

bool
fetch_values(struct fetch *fetch, const struct key_name *keys, uint32_t count)
{
    struct batch batch = {.fetch = fetch, .keys = keys};
    uint32_t i;

    ASSERT(count <= FETCH_KEYS_MAX);
    for (i = 0; i < count; i++) {
        if (keys[i].db >= fetch->server->db_count) continue;
        pipeline_add(
            fetch->server, (uint32_t)keys[i].db, i,
            PIPELINE_WORDS(BYTES_LIT("KULA.DUMP"), keys[i].name, FIRST_CURSOR));
    }
    if (!pipeline_run(fetch->server, RETRY_REST, take_first_piece, &batch))
        return false;
    for (fetch->index = 0; fetch->index < count; fetch->index++) {
        if (batch.is_large[fetch->index] && !fetch_large(&batch)) return false;
    }
    return true;
}
