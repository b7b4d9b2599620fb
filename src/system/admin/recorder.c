/*
 * One observation at a time goes to a worker, and a timer polls for its end.
 * Each reads this node's member list. Some also ask every node for its
 * counters: less often in a large ring, since every node with an admin port
 * does so.
 */
#include "system/admin/recorder.h"

#include "base/memory.h"
#include "node/reports/observe.h"
#include "system/admin/history.h"
#include "system/os/process/clock.h"

enum {
    MEMBERS_MS = 1000,
    POLL_MS = 50,
    POINT_MS = 10000,
    POINT_MS_PER_NODE = 333, /* a node gets three questions a second at most */
    YOUTH_FACTOR = 4, /* a point at least every quarter of the node's age */
};

struct recorder {
    struct observation observation; /* first: see on_observed */
    struct loops *loops;
    struct event *timer;
    bool is_posted;
    _Atomic bool is_done;
    int64_t began_ms, point_ms; /* monotonic */
    uint32_t member_count;
    struct history *history;
};

/* On the worker's thread. */
static void
on_observed(struct observation *observation)
{
    atomic_store(&((struct recorder *)(void *)observation)->is_done, true);
}

static int64_t
now_wall_ms(void)
{
    return (int64_t)(clock_wall_us() / 1000);
}

static int64_t
interval_ms(const struct recorder *recorder)
{
    return (int64_t)max_u64(POINT_MS, (uint64_t)recorder->member_count *
                                          POINT_MS_PER_NODE);
}

static bool
is_point_due(const struct recorder *recorder, int64_t now_ms)
{
    int64_t waited_ms = now_ms - recorder->point_ms;

    return waited_ms >= interval_ms(recorder) ||
           (waited_ms * YOUTH_FACTOR >= now_ms - recorder->began_ms &&
            waited_ms >= (int64_t)recorder->member_count * POINT_MS_PER_NODE);
}

static void
post(struct recorder *recorder)
{
    struct observation *observation = &recorder->observation;
    int64_t now_ms = clock_mono_ms();
    struct message *message;

    observation_deinit(observation);
    *observation = (struct observation){.reports = REPORT_MEMBERS,
                                        .observer = OBSERVER_TRUSTED,
                                        .done = on_observed};
    if (is_point_due(recorder, now_ms)) {
        recorder->point_ms = now_ms;
        observation->ring_reports = REPORT_BRIEF_INFO;
        if (recorder->member_count <= 1)
            observation->ring_reports |= REPORT_LATENCY;
    }
    atomic_store(&recorder->is_done, false);
    message = observe_message(observation);
    recorder->is_posted = loops_post(
        recorder->loops, loops_idlest_worker(recorder->loops), message);
    if (!recorder->is_posted) message_free(message);
}

static uint32_t
count_members(const json_t *rows)
{
    uint32_t count = 0;
    size_t i;

    for (i = 0; i < json_array_size(rows); i++) {
        const char *health = json_string_value(
            json_object_get(json_array_get(rows, i), "health"));

        count += health != NULL && strcmp(health, "removed") != 0;
    }
    return count;
}

static void
take_result(struct recorder *recorder)
{
    const struct observation *observation = &recorder->observation;
    json_t *reports = document_reports(buf_bytes(&observation->replies));
    const json_t *rows = json_object_get(reports, "members");

    recorder->is_posted = false;
    recorder->member_count = count_members(rows);
    json_decref(reports);
    if (observation->ring_reports != 0) {
        json_t *nodes = document_answers(buf_bytes(&observation->answers));

        history_add(recorder->history, nodes, now_wall_ms());
        json_decref(nodes);
    }
}

static void
wake_after(struct recorder *recorder, int ms)
{
    const struct timeval delay = {ms / 1000, (long)(ms % 1000) * 1000};

    (void)evtimer_add(recorder->timer, &delay);
}

static void
on_timer(evutil_socket_t fd, short what, void *self)
{
    struct recorder *recorder = self;

    (void)fd;
    (void)what;
    if (!recorder->is_posted)
        post(recorder);
    else if (atomic_load(&recorder->is_done))
        take_result(recorder);
    wake_after(recorder, recorder->is_posted ? POLL_MS : MEMBERS_MS - POLL_MS);
}

struct recorder *
recorder_new(struct event_base *base, struct loops *loops)
{
    struct recorder *recorder = mem_must_zero(sizeof(*recorder));

    recorder->loops = loops;
    recorder->began_ms = recorder->point_ms = clock_mono_ms();
    recorder->history = history_new();
    recorder->timer = evtimer_new(base, on_timer, recorder);
    ASSERT(recorder->timer != NULL);
    wake_after(recorder, POLL_MS);
    return recorder;
}

void
recorder_free(struct recorder *recorder)
{
    if (recorder == NULL) return;
    event_free(recorder->timer);
    observation_deinit(&recorder->observation);
    history_free(recorder->history);
    mem_free(recorder);
}

json_t *
recorder_history(const struct recorder *recorder)
{
    return json_pack("{s:I,s:o}", "interval_ms",
                     (json_int_t)interval_ms(recorder), "points",
                     history_points(recorder->history, now_wall_ms()));
}
