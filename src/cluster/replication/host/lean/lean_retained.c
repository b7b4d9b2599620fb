#include "cluster/replication/host/lean/lean_retained.h"

#include "base/memory.h"
#include "cluster/replication/host/durable.h"

/* Beyond it, the oldest stay: they are those of a log's lost tail. */
enum { RETAINED_BYTES_MAX = 64 << 20 };

struct retained {
    struct hash_link link; /* must be first */
    struct value_id id;
    uint64_t run; /* of the copy that `ticket` is from; 0: none yet */
    struct rset_ticket ticket;
    size_t size;
    char data[];
};

static struct retained *
find(const struct lean *lean, struct value_id id)
{
    struct hash_link *link = hash_index_first(&lean->retained, id.hash);

    while (link != NULL &&
           ((struct retained *)link)->id.stamp.bits != id.stamp.bits)
        link = hash_index_next(link);
    return (struct retained *)link;
}

bool
lean_retained_find(const struct lean *lean, struct value_id id,
                   struct bytes *value)
{
    const struct retained *retained = find(lean, id);

    if (retained != NULL) *value = bytes_of(retained->data, retained->size);
    return retained != NULL;
}

void
lean_retain(struct lean *lean, const struct store_key *key)
{
    struct retained *retained;
    struct lean_value value;
    struct bytes bytes;

    if ((lean->sets->durable != NULL && !lean->has_vouched) ||
        !stubs_describe(lean->store, key, lean->sets->time.wall_ms, &value) ||
        value.is_stub || lean_age_ms(lean, value.id) < LEAN_AGE_MS / 2)
        return;
    retained = find(lean, value.id);
    if (retained != NULL) {
        retained->run = 0;
    } else if (lean->retained_bytes < RETAINED_BYTES_MAX &&
               stubs_find(lean->store, value.id, &bytes) == VALUE_HERE &&
               bytes.size >= lean->view->lean_least) {
        retained = mem_must(sizeof(*retained) + bytes.size);
        *retained = (struct retained){.id = value.id, .size = bytes.size};
        memcpy(retained->data, bytes.data, bytes.size);
        hash_index_add(&lean->retained, &retained->link, value.id.hash);
        lean->retained_bytes += sizeof(*retained) + bytes.size;
    }
}

static void
release(struct lean *lean, struct retained *retained)
{
    hash_index_remove(&lean->retained, &retained->link);
    lean->retained_bytes -= sizeof(*retained) + retained->size;
    mem_free(retained);
}

/* A repair may have brought the value's stub. */
static void
restore(struct lean *lean, const struct retained *retained)
{
    store_lock(lean->store, retained->id.slot);
    if (stubs_find(lean->store, retained->id, NULL) == VALUE_STUB) {
        durable_begin(lean->sets);
        (void)stubs_fill(lean->store, retained->id,
                         bytes_of(retained->data, retained->size));
    }
    store_unlock(lean->store, retained->id.slot);
}

static void
review(struct lean *lean, struct retained *retained)
{
    const struct sets *sets = lean->sets;
    uint32_t slot = retained->id.slot;
    const struct local_set *local = lean_settled_copy(lean, slot);
    enum rset_outcome outcome = RSET_SUPERSEDED;

    if (ring_set_member_index(ring_sets_of_slot(sets->present.table, slot),
                              sets->self) < 0) {
        release(lean, retained);
        return;
    }
    if (local == NULL) return;
    if (retained->run == local->run)
        outcome = rset_outcome(local->log, retained->ticket, 0);
    if (outcome == RSET_SUPERSEDED) {
        struct rset_info info = rset_info(local->log);

        retained->run = local->run;
        retained->ticket =
            (struct rset_ticket){info.repairs, info.position.index};
        outcome = rset_outcome(local->log, retained->ticket, 0);
    }
    if (outcome != RSET_COMMITTED) return;
    restore(lean, retained);
    release(lean, retained);
}

void
lean_retained_tick(struct lean *lean)
{
    struct buf links = {0};

    for (size_t i = lean_list_links(&lean->retained, &links); i-- > 0;)
        review(lean, lean_link_at(&links, i));
    buf_deinit(&links);
}

void
lean_retained_deinit(struct lean *lean)
{
    struct buf links = {0};

    for (size_t i = lean_list_links(&lean->retained, &links); i-- > 0;)
        release(lean, lean_link_at(&links, i));
    buf_deinit(&links);
}
