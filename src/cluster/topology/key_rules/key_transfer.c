#include "cluster/topology/key_rules/key_transfer.h"

#include "base/memory.h"

enum {
    AGAINS_MAX = 2000,      /* in a row, while a primary lacks the layout */
    READ_BYTES = 512 << 10, /* before it stores, so that batches are full */
    BATCH_BYTES = 128 << 10,
    BATCH_KEYS = 256,
};

struct key_transfer {
    struct ring_sets *table; /* owned */
    struct move_head walk;
    uint32_t source; /* the index of the walk's set */
    uint32_t target; /* and of the set for `batch` */
    uint32_t agains;
    struct buf read;  /* keys that are still to be stored, */
    struct buf batch; /* and those that are next */
    struct buf head;
    bool is_storing; /* until `read` is empty */
    const char *failure;
};

struct key_transfer *
key_transfer_new(enum move_verb verb, uint64_t change,
                 const struct ring_sets *table)
{
    struct key_transfer *transfer = mem_must_zero(sizeof(*transfer));

    ASSERT(verb != MOVE_STORE && verb != MOVE_STORE_ABSENT);
    transfer->table = ring_sets_copy(table);
    transfer->walk =
        (struct move_head){.verb = (uint8_t)verb, .change = change};
    return transfer;
}

void
key_transfer_free(struct key_transfer *transfer)
{
    if (transfer == NULL) return;
    ring_sets_free(transfer->table);
    buf_deinit(&transfer->read);
    buf_deinit(&transfer->batch);
    buf_deinit(&transfer->head);
    mem_free(transfer);
}

/* Take keys that have the same set as the first one. */
static void
fill_batch(struct key_transfer *transfer)
{
    struct wire_reader reader = wire_reader(buf_bytes(&transfer->read));
    const char *start = reader.at;
    struct bytes record;
    size_t kept = 0;
    uint32_t slot, count = 0;

    for (; move_read_key(&reader, &slot, &record); start = reader.at) {
        size_t size = (size_t)(reader.at - start);

        if (transfer->batch.used == 0)
            transfer->target = transfer->table->of_slot[slot];
        if (transfer->table->of_slot[slot] == transfer->target &&
            transfer->batch.used < BATCH_BYTES && count++ < BATCH_KEYS) {
            buf_must_add(&transfer->batch, start, size);
        } else {
            memmove(transfer->read.data + kept, start, size);
            kept += size;
        }
    }
    transfer->read.used = kept;
}

bool
key_transfer_next(struct key_transfer *transfer,
                  struct bytes args[KEY_TRANSFER_ARGS])
{
    struct move_head head = transfer->walk;
    bool has_read_all = transfer->source == transfer->table->count, stores;

    stores = transfer->is_storing =
        transfer->batch.used + transfer->read.used > 0 &&
        (transfer->is_storing || has_read_all ||
         transfer->read.used >= READ_BYTES);
    if (transfer->failure != NULL || (!stores && has_read_all)) return false;
    if (stores) {
        if (transfer->batch.used == 0) fill_batch(transfer);
        head.verb =
            head.verb == MOVE_READ_LEAVING ? MOVE_STORE : MOVE_STORE_ABSENT;
    }
    head.set =
        transfer->table->sets[stores ? transfer->target : transfer->source].id;
    transfer->head.used = 0;
    move_put_head(&transfer->head, &head);
    args[0] = bytes_str(stores ? "kula.takekeys" : "kula.movekeys");
    args[1] = buf_bytes(&transfer->head);
    args[2] = stores ? buf_bytes(&transfer->batch) : BYTES_LIT("");
    return true;
}

/* Return the contents of a bulk string, or nothing. */
static struct bytes
bulk_of(struct bytes reply)
{
    const char *end = reply.size > 0 && reply.data[0] == '$'
                          ? memchr(reply.data, '\n', reply.size)
                          : NULL;
    size_t left = end != NULL ? (size_t)(reply.data + reply.size - end) : 0;

    return left >= 3 ? bytes_of(end + 1, left - 3) : BYTES_LIT("");
}

static bool
are_valid(const struct key_transfer *transfer, struct wire_reader keys)
{
    struct bytes record;
    uint32_t slot;

    while (move_read_key(&keys, &slot, &record)) {
        if (slot >= transfer->table->slot_count) return false;
    }
    return !keys.is_bad;
}

static const char *
explain_error(struct bytes reply)
{
    if (reply.size > 4 && memcmp(reply.data, "-OOM", 4) == 0)
        return "the keys' new owners have no memory for them";
    if (reply.size > 8 && memcmp(reply.data, "-MISCONF", 8) == 0)
        return "a commit log takes no writes";
    return "a replica set did not confirm a step of the move";
}

void
key_transfer_reply(struct key_transfer *transfer, struct bytes reply)
{
    static const char *const failures[MOVE_STATUSES] = {
        [MOVE_AGAIN] = "a primary is in another phase, or has locked a key",
        [MOVE_STUB] = "KULA.PREFIX keeps fewer copies of one of the keys",
        [MOVE_UNREADABLE] = "a value cannot be read from disk",
        [MOVE_REFUSED] = "the keys' new owners could not store them",
    };
    struct wire_reader reader = wire_reader(bulk_of(reply));
    uint8_t status = wire_u8(&reader);
    uint32_t slot = wire_u32(&reader);
    uint64_t hash = wire_u64(&reader);
    struct bytes keys;

    if (status >= MOVE_STATUSES || !are_valid(transfer, reader)) {
        transfer->failure = explain_error(reply);
        return;
    }
    if (status == MOVE_AGAIN && ++transfer->agains < AGAINS_MAX) return;
    transfer->agains = 0;
    transfer->failure = failures[status];
    if (transfer->batch.used > 0) {
        transfer->batch.used = 0;
        return;
    }
    keys = wire_rest(&reader);
    buf_must_add(&transfer->read, keys.data, keys.size);
    transfer->source += status == MOVE_DONE;
    transfer->walk.slot = status == MOVE_DONE ? 0 : slot;
    transfer->walk.hash = status == MOVE_DONE ? 0 : hash;
}

const char *
key_transfer_failure(const struct key_transfer *transfer)
{
    return transfer->failure;
}
