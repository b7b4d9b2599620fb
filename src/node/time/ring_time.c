#include "node/time/ring_time.h"

#include "node/inside.h"
#include "storage/store/stamp_time.h"

enum { LEAD_UNIT_MS = 10 * 1000 }; /* a decaying lead is rarely saved */

void
ring_time_init(struct ring_time *time, struct store *store,
               const struct node_config *config)
{
    const struct node_ring *ring = config->ring;
    int64_t stamp_ms = stamp_wall_ms(ring->ceiling) - CEILING_AHEAD_MS;

    time->offset_ms = time->stamp_offset_ms = RING_TIME_NONE;
    time->started_ms = ring->now_ms;
    time->lead_ms = time->saved_lead_ms =
        (int64_t)min_u64(ring->lead_ms, (uint64_t)stamp_ms);
    time->clock = (struct ring_clock){
        .skew_ms = settings_int(config->settings, SETTING_CLOCK_SKEW_MAX_MS),
        .last_run_ms = stamp_ms - time->saved_lead_ms};
    ring_clock_note_host(&time->clock, ring->now_ms, config->store.wall_ms, 0);
    time->published = time->clock;
    stamp_time_cap(store, stamp_ms);
}

/* ---- Reading ---- */

static inline bool
is_host_time(int64_t offset_ms, int64_t now_ms, int64_t host_ms)
{
    return offset_ms == RING_TIME_NONE ||
           ring_clock_is_near(now_ms + offset_ms, host_ms,
                              RING_CLOCK_JITTER_MS);
}

/* Each reading is checked, so a step never shows before worker 0 accepts it. */
uint64_t
node_wall_us(const struct node *node, int64_t now_ms, uint64_t host_us)
{
    int64_t offset_ms =
        node->ring != NULL ? node->ring->time.offset_ms : RING_TIME_NONE;

    if (is_host_time(offset_ms, now_ms, (int64_t)(host_us / 1000)))
        return host_us;
    return (uint64_t)(now_ms + offset_ms) * 1000;
}

int64_t
node_past_ms(const struct node *node, int64_t host_ms)
{
    const struct ring *ring = node->ring;

    if (ring == NULL || ring->time.is_ready ||
        host_ms < ring->time.clock.last_run_ms)
        return host_ms;
    return ring->time.clock.last_run_ms;
}

int64_t
ring_time_stamp_ms(const struct worker *worker)
{
    return stamp_time_ms(worker->node->shared.store, worker->env->wall_ms);
}

/* A step forward may be a suspension that the kernel has missed. A TTL that is
 * set before the peers confirm it would be over at once. */
static bool
may_be_behind(const struct ring_time *time, const struct cmd_env *env)
{
    int64_t host_ms = env->host_ms - time->clock.skew_ms;

    return host_ms > env->wall_ms &&
           host_ms > env->now_ms + time->judged_offset_ms;
}

static void
set_wall(struct worker *worker, uint64_t host_us)
{
    struct cmd_env *env = worker->env;

    env->wall_us = node_wall_us(worker->node, env->now_ms, host_us);
    env->wall_ms = (int64_t)(env->wall_us / 1000);
    env->clock_us = 0;
    env->awaits_time = may_be_behind(&worker->node->ring->time, env);
}

static NOINLINE void
correct_turn(struct worker *worker, uint64_t host_us)
{
    const struct ring_time *time = &worker->node->ring->time;
    struct cmd_env *env = worker->env;
    int64_t stamp_offset_ms = time->stamp_offset_ms;

    set_wall(worker, host_us);
    if (stamp_offset_ms != RING_TIME_NONE)
        stamp_time_raise(env->shared->store, env->now_ms + stamp_offset_ms);
    if (worker->index == 0 &&
        !is_host_time(time->clock.host_offset_ms, env->now_ms, env->host_ms)) {
        ring_time_note_host(worker); /* a suspension counts at once */
        ring_time_publish(worker);
    }
}

void
ring_time_turn(struct worker *worker, uint64_t host_us)
{
    const struct ring *ring = worker->node->ring;
    struct cmd_env *env = worker->env;

    env->wall_us = host_us;
    env->wall_ms = env->host_ms = (int64_t)(host_us / 1000);
    env->clock_us = 0;
    env->awaits_time = false;
    if (ring != NULL && UNLIKELY(!is_host_time(ring->time.offset_ms,
                                               env->now_ms, env->host_ms) ||
                                 ring->time.stamp_offset_ms != RING_TIME_NONE))
        correct_turn(worker, host_us);
}

/* ---- Changing ---- */

void
ring_time_note_host(struct worker *worker)
{
    const struct node_effects *effects = &worker->node->effects;
    struct ring_time *time = &worker->node->ring->time;
    const struct cmd_env *env = worker->env;
    int64_t slept_ms = effects->lease_clock_ms(effects->self) - env->now_ms;
    struct clock_sample own;

    ring_clock_note_host(&time->clock, env->now_ms, env->host_ms,
                         slept_ms - time->slept_ms);
    time->slept_ms = slept_ms;
    /* Its workers have followed the step already. */
    if (time->is_single)
        ring_clock_decide(&time->clock,
                          (struct clock_poll){.samples = &own, .members = 1},
                          env->now_ms);
}

/* The lead comes first, so that no thread's stamps go back with the time. */
void
ring_time_publish(struct worker *worker)
{
    struct ring_time *time = &worker->node->ring->time;
    const struct cmd_env *env = worker->env;
    struct clock_report now = ring_clock_report(&time->clock, env->now_ms);

    lock_take(&time->lock);
    time->published = time->clock;
    stamp_time_raise(env->shared->store, now.stamp_ms);
    if (now.source != TIME_UNSET) /* until then, the last run's lead stays */
        time->lead_ms = now.stamp_ms != 0 ? now.stamp_ms - now.ring_ms : 0;
    time->stamp_offset_ms =
        now.stamp_ms != 0 ? now.stamp_ms - env->now_ms : RING_TIME_NONE;
    time->offset_ms = time->is_single || now.source == TIME_UNSET
                          ? RING_TIME_NONE
                          : time->clock.offset_ms;
    time->judged_offset_ms = time->clock.judged_offset_ms;
    lock_drop(&time->lock);
    if (!ring_clock_is_near(now.ring_ms, env->wall_ms, RING_CLOCK_JITTER_MS))
        set_wall(worker, (uint64_t)env->host_ms * 1000);
}

void
ring_time_save_lead(struct node *node)
{
    struct ring_time *time = &node->ring->time;
    int64_t lead_ms =
        (time->lead_ms + LEAD_UNIT_MS - 1) / LEAD_UNIT_MS * LEAD_UNIT_MS;
    char bytes[sizeof(lead_ms)];

    if (lead_ms == time->saved_lead_ms) return;
    bytes_put_little(bytes, (uint64_t)lead_ms, sizeof(bytes));
    (void)node->effects.save(node->effects.self, NODE_FILE_LEAD,
                             bytes_of(bytes, sizeof(bytes)));
    time->saved_lead_ms = lead_ms;
}

int64_t
ring_time_offset_ms(struct ring *ring)
{
    struct ring_time *time = &ring->time;
    int64_t ms = 0;

    lock_take(&time->lock);
    if (time->published.source != TIME_UNSET)
        ms = time->published.offset_ms - time->published.host_offset_ms;
    lock_drop(&time->lock);
    return ms;
}
