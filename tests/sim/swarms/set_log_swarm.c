/*
 * Replica sets write entries and checkpoints to a commit log that is compacted,
 * fills up, fails and crashes. After each restart, every set's slots must equal
 * what they were at the recovered position, which is at or past the synced one.
 *
 *   set_log_swarm [--seed N] [--count N] [--bug N]
 *
 * --bug 1 replays frames past the first gap, and --bug 2 does so only at later
 * restarts. A run without --seed also checks that both bugs are found.
 */
#include "base/err.h"
#include "base/memory.h"
#include "storage/log/inside.h"
#include "storage/log/order.h"
#include "storage/persist/compaction.h"
#include "storage/persist/journal.h"
#include "storage/persist/rewrite.h"
#include "storage/persist/thinning.h"
#include "support/plain.h"
#include "support/scaled.h"
#include "support/set_bed.h"
#include "unit/store/collections.h"

#include <errno.h>
#include <inttypes.h>

enum { SETS_MAX = 4, KEYS = 40, RUNS = 8, STEPS_MOST = 700, DATA_MAX = 9000 };
enum bug { BUG_NONE, BUG_IGNORES_CUT, BUG_FORGETS_CUT };
enum kind { ENTRY, CHECKPOINT, FORGET };
enum upkeep { IDLE, COMPACTING, RESCUING, REWRITING };

static const char wrong_store[] = "the store differs from its position";

/* One record of a set. Its header or blob begins with its number. */
struct step {
    enum kind kind;
    struct position position;
    uint64_t checkpoint; /* as set_log_checkpoint() counts in this run */
    uint64_t state, data_hash;
    bool is_repairing;
};

struct set {
    uint32_t id;
    struct logged_set *logged; /* NULL: forgotten */
    struct step steps[RUNS * STEPS_MOST * 2];
    uint32_t last;
    uint32_t synced;    /* the last step that was reported durable */
    uint32_t covered;   /* the last that is lost only with a report */
    enum log_loss loss; /* found since its last durable checkpoint */
    uint32_t loss_at;   /* its last step when a loss was found */
    bool is_busy;
};

struct totals {
    uint64_t entries, restarts, cuts, lost_steps, compactions, rewrites, missed,
        failed_syncs, killed_copies, remnants;
};

struct world {
    struct set_bed bed;
    struct rng rng;
    struct set sets[SETS_MAX];
    uint32_t set_count, disk_pace;
    uint64_t key_hashes[KEYS];
    bool has_trouble, has_large, thins;
    struct totals *totals;
    const char *failure;

    struct run {
        struct log_task task;
        bool has_task, has_missed, has_crashed, has_lost_power;
        bool is_exposed; /* the disk failed, so a loss may go unreported */
        bool has_stopped, had_missed, wants_rewrite, is_in_step;
        uint32_t writers, stall;
        enum upkeep upkeep;
        bool is_done; /* upkeep waits only for checkpoints */
        uint64_t below_id;
        struct compaction compaction;
        struct log_rewrite rewrite, missed;
    } run;
};

static uint32_t
roll(struct world *world, uint32_t n)
{
    return (uint32_t)rng_below(&world->rng, n);
}

static void
expect(struct world *world, bool is_right, const char *failure)
{
    if (!is_right && world->failure == NULL) world->failure = failure;
}

/* ---- the store ---- */

static struct store_key
key_at(struct world *world, uint32_t n, char name[16])
{
    (void)snprintf(name, 16, "key%u", n);
    return make_key(world->bed.store, 0, name);
}

static bool
owns(const struct world *world, const struct set *set, uint32_t slot)
{
    return slot % world->set_count == set->id;
}

static void
hash_key(struct world *world, uint32_t n)
{
    char name[16];
    struct store_key key = key_at(world, n, name);
    const struct object *object =
        store_get(world->bed.store, &key, STORE_NO_TOUCH, WALL);

    if (object == NULL || object_is_collection(object)) {
        world->key_hashes[n] = contents_digest(world->bed.store, &key, WALL);
    } else {
        world->key_hashes[n] = hash_plain(object_value(object));
    }
}

/* A hash of the values, versions and tombstones in the set's slots. */
static uint64_t
state_of(struct world *world, const struct set *set)
{
    uint64_t state = 0;
    char name[16];
    uint32_t i;

    for (i = 0; i < KEYS; i++) {
        if (owns(world, set, key_at(world, i, name).slot))
            state = hash_mix(state + 1, world->key_hashes[i] + 1);
    }
    for (i = set->id; i < SET_BED_SLOTS; i += world->set_count)
        state = hash_mix(state + 1, store_digest(world->bed.store, i) + 1);
    return state;
}

/* Some are so large that the log copies them without its lock. */
static struct bytes
make_data(struct world *world, uint32_t number, char data[DATA_MAX])
{
    size_t size = 12 + roll(world, roll(world, 15) == 0 ? DATA_MAX - 12 : 200);

    memset(data, 'x', size);
    bytes_put_little(data, number, 4);
    bytes_put_little(data + 4, rng_next(&world->rng), 8);
    return bytes_of(data, size);
}

static void
change_key(struct world *world, const struct set *set)
{
    struct store *store = world->bed.store;
    uint32_t n = roll(world, KEYS);
    char name[16], data[DATA_MAX];
    struct store_key key = key_at(world, n, name);
    bool is_large = world->has_large && n < 2;

    if (!owns(world, set, key.slot)) return;
    /* Some keys must stay unchanged in old segments. */
    if (world->thins && n % 3 == 0 && roll(world, 8) > 0) return;
    if (roll(world, is_large ? 40 : 8) == 0) {
        (void)store_delete(store, &key, WALL);
    } else if (n < KEYS / 4) {
        change_collection(store, &key, &world->rng, is_large ? 2500 : 30, WALL);
    } else {
        ASSERT(store_put_plain(store, &key, make_data(world, n, data), WALL) ==
               ERR_OK);
    }
    hash_key(world, n);
}

/* ---- the sets ---- */

static struct step *
add_step(struct world *world, struct set *set, enum kind kind)
{
    struct step *step = &set->steps[++set->last];

    ASSERT(set->last < ARRAY_LEN(set->steps));
    *step = step[-1];
    step->kind = kind;
    step->state = state_of(world, set);
    return step;
}

static void
write_checkpoint(struct world *world, struct set *set, struct step *step)
{
    char data[DATA_MAX];
    struct bytes blob = make_data(world, set->last, data);

    step->data_hash = hash_plain(blob);
    step->checkpoint++;
    expect(world,
           set_log_checkpoint(set->logged, step->position, blob) ==
               step->checkpoint,
           "a checkpoint has the wrong number");
}

static void
write_entry(struct world *world, struct set *set)
{
    uint32_t changes = roll(world, 4) * world->set_count;
    char data[DATA_MAX];
    struct bytes header;
    struct step *step;
    bool is_outermost = !world->run.is_in_step;

    world->run.is_in_step = true;
    if (is_outermost) set_log_begin_step(world->bed.sets);
    while (changes-- > 0)
        change_key(world, set);
    step = add_step(world, set, ENTRY);
    step->position.tenure += roll(world, 20) == 0;
    step->position.index++;
    header = make_data(world, set->last, data);
    step->data_hash = hash_plain(header);
    set_log_append(set->logged, step->position, header);
    if (is_outermost) {
        set_log_end_step(world->bed.sets);
        world->run.is_in_step = false;
        if (log_is_covered(world->bed.log) && !world->run.has_crashed)
            set->covered = set->last;
    }
    world->totals->entries++;
}

/* A repair changes keys without entries, and ends at any position. */
static void
repair(struct world *world, struct set *set)
{
    struct step *step;

    if (set->steps[set->last].is_repairing && roll(world, 10) > 0) {
        change_key(world, set);
        return;
    }
    step = add_step(world, set, CHECKPOINT);
    step->is_repairing = !step->is_repairing;
    if (!step->is_repairing)
        step->position =
            (struct position){step->position.tenure + 1, roll(world, 1000)};
    write_checkpoint(world, set, step);
}

static void
forget(struct world *world, struct set *set)
{
    struct step *step;

    if (!set_log_forget(set->logged)) return;
    set->logged = NULL;
    step = add_step(world, set, FORGET);
    step->position = (struct position){0};
    step->checkpoint = 0;
}

static void
act(struct world *world)
{
    struct set *set = &world->sets[roll(world, world->set_count)];
    uint32_t dice = roll(world, 200);

    if (set->is_busy) return;
    set->is_busy = true;
    world->run.writers++;
    if (set->logged == NULL) {
        if (dice < 20) set->logged = set_log_open(world->bed.sets, set->id);
    } else if (set->steps[set->last].is_repairing || dice < 2) {
        repair(world, set);
    } else if (dice < 3) {
        forget(world, set);
    } else if (dice < 5) {
        write_checkpoint(world, set, add_step(world, set, CHECKPOINT));
    } else {
        write_entry(world, set);
    }
    world->run.writers--;
    set->is_busy = false;
}

/* Return true if no set was asked. */
static bool
ask_for_checkpoints(struct world *world, uint64_t below_id)
{
    struct set *set;
    uint64_t id;

    if (set_log_wanted(world->bed.sets, below_id, &id, 1) == 0) return true;
    set = &world->sets[id];
    if (log_has_room(world->bed.log, DATA_MAX + 100))
        write_checkpoint(world, set, add_step(world, set, CHECKPOINT));
    return false;
}

static void
take_synced(struct world *world)
{
    struct set_synced synced;

    while (set_log_take_synced(world->bed.sets, &synced, 1) > 0) {
        struct set *set = &world->sets[synced.id];
        uint32_t at = set->last;

        while (at > set->synced &&
               (set->steps[at].checkpoint != synced.checkpoint ||
                !position_equal(set->steps[at].position, synced.position)))
            at--;
        expect(world, position_equal(set->steps[at].position, synced.position),
               "an unknown position is reported as synced");
        set->synced = at;
    }
}

/* ---- the disk ---- */

static void
crash(struct world *world)
{
    struct run *run = &world->run;
    struct log_stats stats;

    if (run->has_crashed) return;
    take_synced(world);
    log_stats(world->bed.log, &stats);
    world->totals->missed += stats.missed;
    world->totals->failed_syncs += stats.sync_errors;
    run->had_missed = stats.missed > 0;
    run->is_exposed = run->is_exposed || stats.sync_errors > 0;
    run->has_crashed = true;
    run->has_lost_power = roll(world, 3) > 0;
    set_bed_crash(&world->bed, run->has_lost_power);
}

/* Begin a task or finish one. Return false if the log has none. */
static bool
step_disk(struct world *world)
{
    struct set_bed *bed = &world->bed;
    struct run *run = &world->run;

    if (run->has_crashed) return false;
    if (run->has_task) {
        log_done(bed->log, &run->task, disk_carry_out(bed->disk, &run->task),
                 bed->now_ms);
        run->has_task = false;
        return true;
    }
    log_next(bed->log, bed->now_ms, &run->task);
    run->has_task =
        run->task.kind != LOG_TASK_WAIT && run->task.kind != LOG_TASK_DONE;
    return run->has_task;
}

/* The kernel saves a page whenever it likes. */
static void
write_back(struct world *world, uint64_t id, uint64_t at)
{
    struct disk_file *file = world->bed.disk->files;
    uint64_t from = at / DISK_PAGE * DISK_PAGE;

    while (file->id != id)
        file++;
    memcpy(file->safe + from, file->memory + from,
           min_u64(DISK_PAGE, file->bytes - from));
}

/* While a large frame is copied, other workers and the disk go on. */
static int
write_frame(void *self, uint64_t id, char *memory, uint64_t at,
            const struct bytes *head, const struct bytes *body)
{
    struct world *world = self;
    bool is_outside = !lock_is_taken(&world->bed.log->lock);
    uint32_t i;

    if (world->run.has_crashed) return 0;
    if (world->has_trouble && roll(world, is_outside ? 150 : 3000) == 0) {
        world->run.is_exposed = true;
        return EIO;
    }
    if (is_outside) {
        if (roll(world, 2) == 0) write_back(world, id, at);
        for (i = roll(world, 4); i > 0 && world->run.writers == 1; i--) {
            act(world);
            (void)step_disk(world);
        }
        if (world->run.writers > 0 && roll(world, 150) == 0) {
            world->totals->killed_copies++;
            crash(world);
        }
    }
    if (body->size > 0)
        memcpy(memory + at + head->size, body->data, body->size);
    memcpy(memory + at, head->data, head->size);
    return 0;
}

static void
trouble_disk(struct world *world)
{
    int *errors = world->bed.disk->errors;

    if (roll(world, 300) == 0) world->run.stall = roll(world, 200);
    if (!world->has_trouble) return;
    if (roll(world, 100) == 0)
        errors[LOG_TASK_MAKE] = roll(world, 3) == 0 ? ENOSPC : 0;
    if (roll(world, 20) == 0)
        errors[LOG_TASK_SYNC] = roll(world, 25) == 0 ? EIO : 0;
    if (world->thins) errors[LOG_TASK_REPLACE] = roll(world, 10) == 0 ? EIO : 0;
    if (roll(world, 50) == 0)
        errors[LOG_TASK_REMOVE] = roll(world, 4) == 0 ? EIO : 0;
}

/* ---- the log's upkeep, as in node/storage/log_upkeep.c ---- */

static void
write_missed(struct world *world)
{
    struct run *run = &world->run;

    (void)ask_for_checkpoints(world, 0);
    if (!run->has_missed) {
        uint32_t slot = log_take_missed(world->bed.log);

        if (slot == LOG_NO_SLOT) return;
        run->has_missed = true;
        run->missed = (struct log_rewrite){.slot = slot, .is_alone = true};
    }
    if (log_has_room(world->bed.log, 16000))
        run->has_missed = !rewrite_step(world->bed.store, &run->missed, 8000);
}

static void
begin_upkeep(struct world *world)
{
    struct log *log = world->bed.log;
    struct run *run = &world->run;

    run->is_done = false;
    if (log_needs_rewrite(log) || roll(world, 400) == 0 || run->wants_rewrite) {
        run->below_id = log_rewrite_begin(log);
        run->rewrite = (struct log_rewrite){
            .is_all = true, .since = log_place(run->below_id, 0)};
        run->wants_rewrite = run->below_id == 0;
        if (run->below_id != 0) run->upkeep = REWRITING;
    } else if (world->thins && roll(world, 10) > 0) {
        uint64_t id = (log_here(log) >> 32) - roll(world, 12);

        if (log_thin_begin(log, id) != ERR_OK) return;
        run->below_id = id + 1;
        run->compaction = (struct compaction){
            .thinned_id = id, .is_surveying = roll(world, 4) == 0};
        run->upkeep = COMPACTING;
    } else if (roll(world, 15) == 0 && log_clean_begin(log) == ERR_OK) {
        run->below_id = (log_first(log) >> 32) + 1;
        run->compaction = (struct compaction){0};
        run->upkeep = COMPACTING;
    }
}

static bool
compact(struct world *world)
{
    struct run *run = &world->run;
    struct bytes segment;
    bool is_over;

    if (!log_clean_bytes(world->bed.log, &segment, &run->compaction.must_end))
        return false;
    is_over = run->compaction.thinned_id != 0
                  ? thinning_step(world->bed.store, &run->compaction, segment,
                                  log_thin_remnant(world->bed.log), 20000)
                  : compaction_step(world->bed.store, &run->compaction, segment,
                                    20000);
    log_clean_pause(world->bed.log, 0, false);
    if (run->compaction.is_declined) {
        log_clean_end(world->bed.log, false);
        run->upkeep = IDLE;
        return false;
    }
    if (!is_over || !run->compaction.is_damaged) return is_over;
    run->rewrite = (struct log_rewrite){.since = log_place(run->below_id, 0)};
    run->upkeep = RESCUING;
    return false;
}

static void
keep_up(struct world *world)
{
    struct log *log = world->bed.log;
    struct run *run = &world->run;
    struct log_stats stats;

    write_missed(world);
    log_stats(log, &stats);
    if (run->upkeep == REWRITING && !stats.is_rewriting) run->upkeep = IDLE;
    if (run->upkeep == IDLE) {
        begin_upkeep(world);
    } else if (!run->is_done) {
        run->is_done =
            run->upkeep == COMPACTING
                ? compact(world)
                : rewrite_step(world->bed.store, &run->rewrite, 8000);
    } else if (ask_for_checkpoints(world, run->below_id)) {
        if (run->upkeep == REWRITING) {
            log_rewrite_end(log);
            world->totals->rewrites++;
        } else if (run->compaction.thinned_id != 0) {
            log_thin_end(log);
        } else {
            log_clean_end(log, true);
            world->totals->compactions++;
        }
        run->upkeep = IDLE;
    }
}

/* Once the disk works again, all that was appended becomes durable. */
static void
stop(struct world *world)
{
    struct set_bed *bed = &world->bed;
    uint32_t i;

    memset(bed->disk->errors, 0, sizeof(bed->disk->errors));
    for (i = 0; i < 5000; i++) {
        log_force_sync(bed->log);
        while (step_disk(world)) {
        }
        if (log_is_complete(bed->log) && log_has_started(bed->log)) break;
        bed->now_ms += 100;
        keep_up(world);
    }
    take_synced(world);
    for (i = 0; i < world->set_count; i++) {
        const struct set *set = &world->sets[i];

        expect(world,
               set->synced == set->last || set->steps[set->last].kind == FORGET,
               "a set never becomes synced");
    }
    log_close(bed->log);
    while (step_disk(world)) {
    }
    world->run.has_stopped = true;
}

/* ---- the oracle ---- */

static bool
is_step(const struct set *set, uint32_t at, enum kind kind,
        struct position position, struct bytes data)
{
    return at <= set->last && set->steps[at].kind == kind &&
           position_equal(set->steps[at].position, position) &&
           set->steps[at].data_hash == hash_plain(data);
}

/* Return the last recovered step. *is_whole tells whether exactly the steps
 * since the checkpoint before it were recovered. */
static uint32_t
find_step(const struct set *set, const struct recovered_set *found,
          bool *is_whole)
{
    struct wire_reader entries = wire_reader(buf_bytes(&found->entries));
    struct position position;
    struct bytes header;
    uint32_t at = 0;

    *is_whole = true;
    if (found->has_checkpoint) {
        at = (uint32_t)bytes_little(found->blob.data, 4);
        *is_whole = is_step(set, at, CHECKPOINT, found->checkpoint,
                            buf_bytes(&found->blob));
    }
    while (set_recovery_next_entry(&entries, &position, &header)) {
        uint32_t next = (uint32_t)bytes_little(header.data, 4);

        *is_whole =
            *is_whole && is_step(set, next, ENTRY, position, header) &&
            (at > 0 ? next == at + 1 : set->steps[next - 1].kind == FORGET);
        at = next;
    }
    *is_whole =
        *is_whole && position_equal(found->position, set->steps[at].position);
    return (uint32_t)min_u64(at, set->last);
}

static void
check_loss(struct world *world, struct set *set, uint32_t at,
           const struct recovered_set *found)
{
    const struct run *run = &world->run;
    enum log_loss loss = found != NULL ? found->loss : world->bed.recovery.loss;
    uint32_t i;

    for (i = set->loss_at + 1; i <= at; i++) {
        if (set->steps[i].kind != ENTRY) set->loss = LOG_LOSS_NONE;
    }
    expect(world, at >= set->covered || loss > LOG_LOSS_NONE || run->is_exposed,
           "an entry is lost without a report");
    if (found == NULL) {
        set->loss = LOG_LOSS_NONE;
        return;
    }
    expect(world, loss > LOG_LOSS_NONE || set->loss == LOG_LOSS_NONE,
           "a loss is forgotten before the next checkpoint");
    expect(world, loss < LOG_LOSS_DAMAGE || world->has_trouble,
           "damage is reported on a sound disk");
    set->loss_at = at;
}

static void
check_set(struct world *world, struct set *set)
{
    const struct recovered_set *found =
        set_recovery_find(&world->bed.recovery, set->id);
    uint64_t state = state_of(world, set);
    uint32_t at = set->last;
    bool is_whole = true;

    if (found != NULL) at = find_step(set, found, &is_whole);
    while (found == NULL && at > 0 &&
           (set->steps[at].kind != FORGET || set->steps[at].state != state))
        at--;
    expect(world, set->steps[at].state == state || set->steps[at].is_repairing,
           wrong_store);
    expect(world, is_whole, "the checkpoint or the headers are wrong");
    expect(world, at >= set->synced, "a synced position is lost");
    check_loss(world, set, at, found);
    world->totals->lost_steps += set->last - at;
    set->logged = found != NULL ? found->logged : NULL;
    set->last = at;
    set->covered = 0;
    set->steps[at].checkpoint = 0;
}

static void
restart(struct world *world)
{
    const struct log_prefix *prefix = &world->bed.recovery.prefix;
    const struct run *run = &world->run;
    bool had_started = log_has_started(world->bed.log);
    uint32_t i;

    for (i = 0; i < world->set_count && had_started; i++) {
        const struct recovered_set *found =
            set_recovery_find(&world->bed.recovery, i);

        if (found != NULL) world->sets[i].loss = found->loss;
    }
    set_bed_end(&world->bed);
    set_bed_start(&world->bed);
    for (i = 0; i < KEYS; i++)
        hash_key(world, i);
    for (i = 0; i < world->set_count; i++)
        check_set(world, &world->sets[i]);
    if (had_started && !run->is_exposed && !run->had_missed &&
        (run->has_stopped || !run->has_lost_power))
        expect(world, prefix->loss == LOG_LOSS_NONE,
               "a false loss is reported");
    expect(world, store_ok(world->bed.store) && world->bed.unknown_frames == 0,
           "the store is not sound");
    world->totals->restarts++;
    world->totals->cuts += prefix->cut < prefix->end;
}

/* ---- runs ---- */

static void
live(struct world *world)
{
    struct run *run = &world->run;
    uint32_t steps = roll(world, roll(world, 4) == 0 ? 30 : STEPS_MOST), i;

    *run = (struct run){0};
    log_set_writer(world->bed.log, write_frame, world);
    if (roll(world, 4) > 0) set_bed_sync(&world->bed);
    for (; steps > 0 && !run->has_crashed; steps--) {
        world->bed.now_ms += roll(world, 40);
        trouble_disk(world);
        if (run->stall > 0) run->stall--;
        for (i = roll(world, world->disk_pace); i > 0 && run->stall == 0; i--)
            (void)step_disk(world);
        take_synced(world);
        keep_up(world);
        act(world);
    }
    if (!run->has_crashed && roll(world, 6) == 0) {
        bool has_trouble = world->has_trouble;

        world->has_trouble = false;
        stop(world);
        world->has_trouble = has_trouble;
    }
    crash(world);
}

/* Return what has failed, or NULL. */
static const char *
run_seed(uint64_t seed, bool thins, enum bug bug, struct totals *totals)
{
    uint64_t live_count = mem_live_count();
    struct world *world = mem_must_zero(sizeof(*world));
    struct set_bed *bed = &world->bed;
    const char *failure;
    uint32_t i;

    world->rng.state = seed;
    world->totals = totals;
    world->set_count = 1 + roll(world, SETS_MAX);
    world->disk_pace = 2 + roll(world, 5);
    world->has_trouble = roll(world, 2) == 0;
    world->has_large = roll(world, 4) == 0;
    world->thins = thins;
    bed->disk = disk_new(seed);
    bed->segment_bytes = (world->has_large ? 64u : 32u) * 1024
                         << roll(world, 3);
    bed->policy = (enum log_policy)roll(world, 3);
    bed->is_ring = roll(world, 2) == 0;
    bed->ignores_cut = bug == BUG_IGNORES_CUT;
    bed->forgets_cut = bug == BUG_FORGETS_CUT;
    set_bed_start(bed);
    for (i = 0; i < world->set_count; i++) {
        struct set *set = &world->sets[i];

        set->id = i;
        set->steps[0].kind = FORGET;
        set->steps[0].state = state_of(world, set);
    }
    for (i = 0; i < RUNS && world->failure == NULL; i++) {
        live(world);
        restart(world);
    }
    failure = world->failure;
    totals->remnants += bed->disk->done[LOG_TASK_REPLACE];
    set_bed_end(bed);
    disk_free(bed->disk);
    mem_free(world);
    return mem_live_count() == live_count ? failure : "blocks still allocated";
}

static void
find_bug(struct plain *tally, enum bug bug)
{
    struct totals totals = {0};
    uint64_t seed = 1;

    while (seed < 100 && run_seed(seed, false, bug, &totals) != wrong_store)
        seed++;
    PLAIN_CHECK(tally, seed < 100, "bug %d is not found", (int)bug);
}

int
main(int argc, char **argv)
{
    uint64_t usual = is_full_run() ? SCALED(400, 40) : SCALED(40, 8);
    uint64_t first = plain_option(argc, argv, "--seed", 1), seed;
    uint64_t count = plain_option(argc, argv, "--count", usual);
    enum bug bug = (enum bug)plain_option(argc, argv, "--bug", BUG_NONE);
    struct totals totals = {0};
    struct plain tally = {0};

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    for (seed = first; seed < first + count; seed++) {
        const char *failure = run_seed(seed, false, bug, &totals);

        if (failure == NULL) failure = run_seed(seed, true, bug, &totals);
        PLAIN_CHECK(&tally, failure == NULL,
                    "%s; replay: --seed %llu --count 1", failure,
                    (unsigned long long)seed);
    }
    if (plain_option(argc, argv, "--seed", 0) == 0) {
        PLAIN_CHECK(&tally, totals.remnants > 0, "no segment was thinned");
        find_bug(&tally, BUG_IGNORES_CUT);
        find_bug(&tally, BUG_FORGETS_CUT);
    }
    printf("%" PRIu64 " entries, %" PRIu64 " restarts, %" PRIu64
           " cuts, %" PRIu64 " unsynced records lost, %" PRIu64
           " compactions, %" PRIu64 " rewrites, %" PRIu64
           " missed frames, %" PRIu64 " failed syncs, %" PRIu64
           " crashes during a copy, %" PRIu64 " remnants\n",
           totals.entries, totals.restarts, totals.cuts, totals.lost_steps,
           totals.compactions, totals.rewrites, totals.missed,
           totals.failed_syncs, totals.killed_copies, totals.remnants);
    return plain_end(&tally);
}
