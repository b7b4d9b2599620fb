#include "cluster/replication/host/recovered.h"

#include "cluster/replication/host/durable.h"

struct checkpoint {
    uint8_t flags;
    uint64_t ran_through;
    struct bytes of_log;
    bool is_current; /* no later run has used the set without logging it here */
    bool is_outdated; /* one is known to have */
};

static struct set_recovery *
recovery_of(const struct sets *sets)
{
    return sets->durable != NULL ? sets->durable->recovery : NULL;
}

/* Without a checkpoint, anything may have happened in the set. */
static struct checkpoint
read_checkpoint(const struct sets *sets, const struct recovered_set *set)
{
    struct wire_reader reader = wire_reader(buf_bytes(&set->blob));
    struct checkpoint checkpoint = {.flags = wire_u8(&reader)};
    uint64_t run = wire_u64(&reader), last_run = sets->config.last_run;

    checkpoint.ran_through = wire_u64(&reader);
    checkpoint.of_log = wire_rest(&reader);
    checkpoint.is_current = last_run != 0 && run >= last_run;
    checkpoint.is_outdated = run < last_run;
    if (!reader.is_bad) return checkpoint;
    return (struct checkpoint){.flags = DURABLE_CHANGED | DURABLE_DAMAGED};
}

/* A forced recovery can abandon a generation that has changed the keys. */
static bool
is_abandoned(uint64_t epoch, const struct ring_sets *table,
             const struct ring_sets *before)
{
    return epoch != table->epoch &&
           epoch > (before != NULL ? before : table)->epoch;
}

static bool
is_empty(struct store *store)
{
    uint64_t entries = 0;

    for (uint32_t slot = 0; slot < store_slot_count(store); slot++) {
        store_lock(store, slot);
        entries += store_slot_entries(store, slot);
        store_unlock(store, slot);
    }
    return entries == 0;
}

/* Return true if a set has not run since the log's files were copied. */
static bool
is_copy(const struct sets *sets)
{
    const struct set_recovery *recovery = recovery_of(sets);

    for (size_t i = 0; recovery != NULL && i < recovery->count; i++) {
        if (recovery->sets[i].place >> 32 < recovery->copied_below)
            return local_set_knows_restores(sets);
    }
    return false;
}

bool
recovered_follows_restore(const struct sets *sets)
{
    const struct set_recovery *recovery = recovery_of(sets);

    for (size_t i = 0; recovery != NULL && i < recovery->count; i++) {
        if (read_checkpoint(sets, &recovery->sets[i]).flags & DURABLE_RESTORED)
            return true;
    }
    return is_copy(sets);
}

/* A set's first checkpoint is durable before it sends anything. So an undamaged
 * log names every set that has run in its last generation. */
void
recovered_judge(struct sets *sets, const struct ring_sets *table,
                const struct ring_sets *before)
{
    struct set_recovery *recovery = recovery_of(sets);
    bool is_damaged = false;
    uint64_t ran_through = 0;

    /* The record of a stop is only for an empty store. */
    if (!is_empty(sets->config.store)) buf_deinit(&sets->stopped);
    if (sets->durable != NULL) sets->durable->ran_through = table->epoch;
    if (recovery == NULL || recovery->count == 0) return;
    for (size_t i = 0; i < recovery->count; i++) {
        const struct recovered_set *set = &recovery->sets[i];
        struct checkpoint checkpoint = read_checkpoint(sets, set);
        uint64_t epoch = ring_set_epoch(set->id);

        ran_through = max_u64(ran_through, checkpoint.ran_through);
        /* The log is about to forget the sets of other generations. */
        if (epoch != table->epoch && (before == NULL || epoch != before->epoch))
            ran_through = max_u64(ran_through, epoch);
        is_damaged |= !checkpoint.is_current || set->loss == LOG_LOSS_DAMAGE ||
                      is_abandoned(epoch, table, before);
    }
    for (size_t i = 0; is_damaged && i < recovery->count; i++)
        recovery->sets[i].loss = LOG_LOSS_DAMAGE;
    if (is_damaged) {
        ran_through = max_u64(ran_through, table->epoch);
        sets->config.log(sets->config.log_context,
                         "replica sets: the commit log is damaged or out of "
                         "date; this node's copies will be repaired");
    } else if (is_copy(sets)) {
        sets->config.log(sets->config.log_context,
                         "replica sets: the commit log was moved or restored, "
                         "and may lack later writes; this node counts again "
                         "once the other owners have answered");
    }
    sets->durable->ran_through = ran_through;
}

bool
recovered_may_have_run(const struct sets *sets, uint64_t epoch)
{
    return sets->durable == NULL || epoch <= sets->durable->ran_through;
}

bool
recovered_find(const struct sets *sets, uint64_t id, struct local_start *start)
{
    const struct set_recovery *recovery = recovery_of(sets);
    const struct recovered_set *set =
        recovery != NULL ? set_recovery_find(recovery, id) : NULL;
    struct checkpoint checkpoint;

    if (set == NULL) return false;
    checkpoint = read_checkpoint(sets, set);
    *start = (struct local_start){
        .how = RSET_INTACT,
        .is_recovered = true,
        .checkpoint = checkpoint.of_log,
        .entries = buf_bytes(&set->entries),
        .has_voted = checkpoint.flags & DURABLE_VOTED,
        .has_changed = checkpoint.flags & (DURABLE_VOTED | DURABLE_CHANGED),
        .is_outdated = checkpoint.is_outdated,
        .is_restored = is_copy(sets),
        .follows_restore = checkpoint.flags & DURABLE_RESTORED,
    };
    if (set->loss == LOG_LOSS_UNSYNCED && !(checkpoint.flags & DURABLE_STRICT))
        start->how = RSET_TRUNCATED;
    if (set->loss == LOG_LOSS_DAMAGE || (checkpoint.flags & DURABLE_DAMAGED)) {
        start->how = RSET_DAMAGED;
        start->has_changed = true;
    }
    return true;
}

struct recovered_revival *
recovered_revival(struct sets *sets)
{
    return &sets->revival;
}
