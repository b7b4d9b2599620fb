/*
 * A DEL may release a lock, so it follows everything else. If its key is stored
 * again, it only replaces data. Its rank is then lowered, or a pipeline of such
 * pairs would run one at a time. A rank is never raised.
 */
#include "coord/one_set/ranking.h"

enum { SEARCH_MAX = 16 }; /* items and keys; in doubt, a DEL is an unlock */

static bool
stores_data(enum rank rank)
{
    return rank >= RANK_DATA && rank <= RANK_PUSH;
}

static void
lower_rank(struct queue_item *del)
{
    struct client_queue *queue = del->queue;

    if (--queue->ranked[RANK_UNLOCK] == 0)
        queue->ranks &= (uint8_t) ~(1 << RANK_UNLOCK);
    queue->ranked[RANK_DATA]++;
    queue->ranks |= 1 << RANK_DATA;
    del->rank = RANK_DATA;
    del->follows &= rank_follows(RANK_DATA);
}

/* Return true if the item has the key, or may have it. */
static bool
mark_rewritten(struct queue_item *item, uint64_t hash)
{
    bool has_key = false, has_all = true;

    if (item->key_count > SEARCH_MAX) return true;
    for (uint32_t i = 0; i < item->key_count; i++) {
        if (item->keys[i].hash == hash)
            has_key = item->keys[i].is_rewritten = true;
        has_all &= item->keys[i].is_rewritten;
    }
    if (has_all && item->rank == RANK_UNLOCK &&
        !(item->spec->flags & CMD_NESTS))
        lower_rank(item);
    return has_key;
}

/* Only the previous command on the key counts, since it may take the lock. */
static void
note_rewrite(const struct queue_item *item, const struct store_key *stored)
{
    const struct queue_key *key = NULL;

    for (uint32_t i = 0; i < min_u64(item->key_count, UINT8_MAX) && !key; i++) {
        if (item->keys[i].slot == stored->slot) key = &item->keys[i];
    }
    for (uint32_t i = 0; key != NULL && i < SEARCH_MAX; i++) {
        key = queue_key_neighbour(key, false);
        if (key != NULL && key->item->kind.db == stored->db &&
            mark_rewritten(key->item, stored->hash))
            return;
    }
}

static void
note_transaction(const struct queue_item *item, const struct cmd_call *call)
{
    struct named_command command;
    struct packed_reader reader;
    struct store_key key;

    if (!packed_open(&reader, call)) return;
    while (packed_next_command(&reader, &command)) {
        if (command.spec->key_shape != CMD_KEYS_ONE ||
            !stores_data(
                rank_of(command.spec, command.args, command.arg_count)))
            continue;
        key = store_key(call->store, command.db,
                        command.args[command.spec->key_first]);
        note_rewrite(item, &key);
    }
}

/* BITOP and the like only read their further keys. */
void
ranking_note_rewrites(struct queue_item *item, const struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (item->rank == RANK_EXEC) {
        note_transaction(item, call);
    } else if (stores_data(item->rank) &&
               (count == 1 || item->spec->route == CMD_ROUTE_SPLIT)) {
        for (uint32_t i = 0; i < min_u64(count, UINT8_MAX); i++)
            note_rewrite(item, &keys[i]);
    }
}

bool
ranking_claim_extra(const struct queue_item *item)
{
    struct client_queue *queue = item->queue;
    uint64_t *matched = &queue->matched[item->rank];

    *matched = max_u64(*matched, queue->released) + 1;
    return *matched <= queue->admitted;
}
