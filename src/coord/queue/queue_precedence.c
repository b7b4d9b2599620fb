/*
 * A DEL may release a lock, so it follows everything else. If its key is stored
 * again, it only replaces data. Its precedence is then lowered, or a pipeline
 * of such pairs would run one at a time. A precedence is never raised.
 *
 * Deletions and scripts cannot all follow each other, for the same reason. Two
 * kinds do. One names a key that this worker has seen in a SET NX, as on a
 * shared connection. The other is its queue's latest, as in a pipeline whose
 * lock was taken elsewhere. Up to three also keep their full order.
 */
#include "coord/queue/queue_precedence.h"

#include "base/hash.h"

enum { LOCK_ROWS = 4096, LOCK_WAYS = 16 };
enum { SEARCH_MAX = 16 }; /* items and keys; in doubt, a DEL is an unlock */

/* SET with XX and the like may renew a lock. */
static bool
stores_data(const struct cmd_spec *spec, const struct bytes *args,
            uint32_t count)
{
    enum precedence precedence = precedence_of(spec, args, count);

    return precedence >= PRECEDENCE_DATA && precedence <= PRECEDENCE_PUSH &&
           (write_class_of(spec, args, count) != WRITE_CONDITIONAL ||
            (strcmp(spec->group, "string") != 0 &&
             strcmp(spec->name, "hsetnx") != 0));
}

static void
lower_precedence(struct queue_item *del)
{
    struct client_queue *queue = del->queue;

    if (--queue->by_precedence[del->precedence] == 0)
        queue->precedences &= (uint8_t) ~(1 << del->precedence);
    queue->by_precedence[PRECEDENCE_DATA]++;
    queue->precedences |= 1 << PRECEDENCE_DATA;
    del->precedence = PRECEDENCE_DATA;
    del->follows &= precedence_follows(PRECEDENCE_DATA);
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
    if (has_all && item->precedence == PRECEDENCE_UNLOCK &&
        !(item->spec->flags & CMD_NESTS))
        lower_precedence(item);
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
            !stores_data(command.spec, command.args, command.arg_count))
            continue;
        key = store_key(call->store, command.db,
                        command.args[command.spec->key_first]);
        note_rewrite(item, &key);
    }
}

/* BITOP and the like only read their further keys. */
void
queue_precedence_note_rewrites(struct queue_item *item,
                               const struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (call->spec->precedence == PRECEDENCE_EXEC) {
        note_transaction(item, call);
    } else if (stores_data(call->spec, call->args, call->arg_count) &&
               (count == 1 || item->spec->route == CMD_ROUTE_SPLIT)) {
        for (uint32_t i = 0; i < min_u64(count, UINT8_MAX); i++)
            note_rewrite(item, &keys[i]);
    }
}

static uint32_t *
row_of(const struct coord *coord, uint64_t hash)
{
    return &coord->items.locks[hash % LOCK_ROWS * LOCK_WAYS];
}

/* Return LOCK_WAYS if the key is not a known lock. */
static uint32_t
find_lock(const struct coord *coord, uint64_t hash)
{
    const uint32_t *row = row_of(coord, hash);
    uint32_t at = 0;

    while (at < LOCK_WAYS && row[at] != hash >> 32)
        at++;
    return at;
}

/* A row drops the lock that was taken least recently. */
void
queue_precedence_note_lock(struct coord *coord, const struct queue_item *item)
{
    uint64_t hash = item->keys->hash;
    uint32_t *row;

    if (coord->items.locks == NULL)
        coord->items.locks =
            mem_must_zero(sizeof(*row) * LOCK_ROWS * LOCK_WAYS);
    row = row_of(coord, hash);
    memmove(row + 1, row,
            sizeof(*row) * min_u64(find_lock(coord, hash), LOCK_WAYS - 1));
    row[0] = (uint32_t)(hash >> 32);
}

/* Return true if the transaction only deletes, and names a known lock. */
bool
queue_precedence_is_release(const struct coord *coord,
                            const struct cmd_call *exec)
{
    struct named_command command;
    struct packed_reader reader;
    bool has_lock = false;

    for (uint32_t i = 0; coord->items.locks && i < exec->key_count; i++)
        has_lock |= find_lock(coord, exec->keys[i].hash) < LOCK_WAYS;
    if (!has_lock || !packed_open(&reader, exec)) return false;
    while (packed_next_command(&reader, &command)) {
        if (command.spec->precedence != PRECEDENCE_UNLOCK ||
            (command.spec->flags & CMD_NESTS))
            return false;
    }
    return true;
}

uint8_t
queue_precedence_place_unlock(struct coord *coord, struct queue_item *item,
                              const struct cmd_call *call)
{
    struct client_queue *queue = item->queue;
    bool are_many = queue->by_precedence[PRECEDENCE_UNLOCK] +
                        queue->by_precedence[PRECEDENCE_RELEASE] >
                    2;

    for (uint32_t i = 0; coord->items.locks && i < item->key_count; i++) {
        if (find_lock(coord, item->keys[i].hash) < LOCK_WAYS)
            item->precedence = PRECEDENCE_RELEASE;
    }
    /* Calls of one script in a row, as of a rate limiter, overlap. */
    if (item->spec->flags & CMD_NESTS) {
        uint64_t script = hash_plain(call->args[1]);

        if (script == queue->last_script &&
            item->precedence != PRECEDENCE_RELEASE)
            return precedence_follows(PRECEDENCE_UNLOCK);
        queue->last_script = script;
    }
    for (size_t i = 0; are_many && i < ARRAY_LEN(queue->unlocks); i++) {
        struct queue_item *previous = queue->unlocks[i];

        if (previous == NULL) continue;
        previous->follows &= precedence_follows(previous->precedence);
        if (previous->state == QUEUE_WAITING && queue->waiting != NULL)
            queue_item_wake(coord, queue->waiting);
    }
    queue->unlocks[1] = queue->unlocks[0];
    queue->unlocks[0] = item;
    return PRECEDENCE_ALL;
}

bool
queue_precedence_claim_extra(const struct queue_item *item)
{
    struct client_queue *queue = item->queue;
    uint64_t *matched = &queue->matched[item->precedence];

    *matched = max_u64(*matched, queue->released) + 1;
    return *matched <= queue->admitted;
}
