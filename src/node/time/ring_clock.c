/*
 * A sample bounds a clock's offset to a range as wide as its round trip. Clocks
 * agree if one window of clock-skew-max-ms touches all their ranges.
 */
#include "node/time/ring_clock.h"

#include "storage/store/stamp_time.h"

enum {
    GUESS_AFTER_MS = 2000, /* every live member has been dialled by then */
    JUDGE_WITHIN_MS = 2000,
    CONFIRM_WITHIN_MS = 5000,
    /* Slew by this part of the time that passes. Leases allow 10 % drift. */
    SLEW_PART = 8,
};

struct range {
    int64_t low_ms, high_ms;
};

/* Readings are rounded down to milliseconds on both nodes. */
static struct range
range_of(const struct clock_sample *sample, int64_t reading_ms)
{
    return (struct range){reading_ms - sample->answered_ms - 1,
                          reading_ms - sample->asked_ms + 1};
}

static struct range
host_range(const struct clock_sample *sample)
{
    return range_of(sample, sample->report.host_ms);
}

static struct range
ring_range(const struct clock_sample *sample)
{
    return range_of(sample, sample->report.ring_ms);
}

static int64_t
middle(struct range range)
{
    return range.low_ms + (range.high_ms - range.low_ms) / 2;
}

static int64_t
nearest_in(struct range range, int64_t ms)
{
    if (ms < range.low_ms) return range.low_ms;
    return ms > range.high_ms ? range.high_ms : ms;
}

static bool
overlap(struct range one, struct range other)
{
    return one.low_ms <= other.high_ms && other.low_ms <= one.high_ms;
}

/* ---- The lead of stamps ---- */

static int64_t
lead_stamp_ms(const struct ring_clock *clock, int64_t now_ms)
{
    int64_t elapsed_ms = now_ms - clock->lead_from_ms;

    if (clock->lead_stamp_ms == 0) return 0;
    return clock->lead_stamp_ms + elapsed_ms - elapsed_ms / LEAD_DECAY;
}

void
ring_clock_raise_stamps(struct ring_clock *clock, int64_t stamp_ms,
                        int64_t now_ms)
{
    if (stamp_ms <= lead_stamp_ms(clock, now_ms)) return;
    clock->lead_stamp_ms = stamp_ms;
    clock->lead_from_ms = now_ms;
}

static void
move(struct ring_clock *clock, int64_t offset_ms, enum time_source source,
     int64_t now_ms)
{
    ASSERT(source != TIME_UNSET && source >= clock->source);
    if (clock->source != TIME_UNSET &&
        offset_ms < clock->offset_ms - clock->skew_ms)
        ring_clock_raise_stamps(clock, now_ms + clock->offset_ms, now_ms);
    clock->offset_ms = clock->proposed_ms = offset_ms;
    clock->source = source;
}

/* ---- With a majority ---- */

static uint32_t
count_in(const struct clock_poll *poll, struct range window)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < poll->count; i++)
        count += overlap(host_range(&poll->samples[i]), window);
    return count;
}

/* Find the earliest window that a majority touches, including `with` unless it
 * is NULL. Nodes in different windows could be twice the width apart. */
static bool
find_majority(const struct clock_poll *poll, int64_t width_ms,
              const struct clock_sample *with, struct range *window)
{
    *window = (struct range){INT64_MAX, INT64_MAX};
    for (uint32_t i = 0; i < poll->count; i++) {
        int64_t low_ms = host_range(&poll->samples[i]).high_ms;
        struct range range = {low_ms, low_ms + width_ms};

        if (low_ms < window->low_ms &&
            (with == NULL || overlap(host_range(with), range)) &&
            count_in(poll, range) > poll->members / 2)
            *window = range;
    }
    return window->low_ms != INT64_MAX;
}

/* Return the range from the earliest to the latest clock in the window. */
static struct range
span_of(const struct clock_poll *poll, struct range window)
{
    struct range span = {INT64_MAX, INT64_MIN};

    for (uint32_t i = 0; i < poll->count; i++) {
        struct range range = host_range(&poll->samples[i]);

        if (!overlap(range, window)) continue;
        if (middle(range) < span.low_ms) span.low_ms = middle(range);
        if (middle(range) > span.high_ms) span.high_ms = middle(range);
    }
    ASSERT(span.low_ms <= span.high_ms);
    return span;
}

/* A node returns to its host only at half the limit. Otherwise a host right at
 * the limit would move the time back and forth. */
static bool
find_agreed(const struct ring_clock *clock, const struct clock_poll *poll,
            int64_t *offset_ms)
{
    bool follows_host = clock->offset_ms == clock->host_offset_ms;
    const struct clock_sample *own = &poll->samples[poll->count - 1];
    struct range window;

    if (!find_majority(poll, clock->skew_ms, NULL, &window)) return false;
    *offset_ms = nearest_in(span_of(poll, window), clock->offset_ms);
    if (overlap(host_range(own), window) &&
        (follows_host || find_majority(poll, clock->skew_ms / 2, own, &window)))
        *offset_ms = clock->host_offset_ms;
    return true;
}

static void
propose(struct ring_clock *clock, int64_t offset_ms, int64_t now_ms)
{
    clock->proposed_ms = offset_ms;
    clock->since_ms = now_ms;
}

/* Two hosts that were wrong one after the other can look like a majority. So a
 * step needs a second one, of samples that are all newer than the first. */
static void
follow_majority(struct ring_clock *clock, const struct clock_poll *poll,
                int64_t offset_ms, int64_t now_ms)
{
    int64_t trip_ms = 0, near_ms = clock->skew_ms + RING_CLOCK_JITTER_MS;

    for (uint32_t i = 0; i < poll->count; i++) {
        const struct clock_sample *sample = &poll->samples[i];

        if (sample->answered_ms - sample->asked_ms > trip_ms)
            trip_ms = sample->answered_ms - sample->asked_ms;
    }
    if (clock->source == TIME_UNSET || poll->members == 1 ||
        ring_clock_is_near(offset_ms, clock->offset_ms, near_ms) ||
        (now_ms - clock->since_ms <= CONFIRM_WITHIN_MS &&
         ring_clock_is_near(offset_ms, clock->proposed_ms, near_ms + trip_ms)))
        move(clock, offset_ms, TIME_AGREED, now_ms);
    else
        propose(clock, offset_ms, now_ms);
}

/* ---- Without one ---- */

/* Count the hosts that agree with a node's time. */
static uint32_t
count_support(const struct ring_clock *clock, const struct clock_poll *poll,
              const struct clock_sample *sample)
{
    struct range range = ring_range(sample);

    return count_in(poll, (struct range){range.low_ms - clock->skew_ms,
                                         range.high_ms + clock->skew_ms});
}

/* Among the nodes with at least this source, consider the times that are not
 * before anybody's last run, or else take the latest. Prefer the one that most
 * hosts agree with, unless the times are agreed ones. Then prefer the earliest,
 * because too early a time deletes no key. */
static struct range
find_likeliest(const struct ring_clock *clock, const struct clock_poll *poll,
               enum time_source source, int64_t now_ms)
{
    struct range best = {INT64_MIN, INT64_MIN};
    int64_t least_ms = INT64_MIN;
    uint32_t most = 0;

    for (uint32_t i = 0; i < poll->count; i++) {
        if (poll->samples[i].report.last_run_ms - now_ms > least_ms)
            least_ms = poll->samples[i].report.last_run_ms - now_ms;
    }
    for (uint32_t i = 0; i < poll->count; i++) {
        const struct clock_sample *sample = &poll->samples[i];
        struct range range = ring_range(sample);
        uint32_t support =
            source == TIME_AGREED ? 0 : count_support(clock, poll, sample);
        bool is_better =
            support != most ? support > most : range.high_ms < best.high_ms;

        if (sample->report.source < source) continue;
        if (best.high_ms < least_ms ? range.high_ms > best.high_ms
                                    : range.high_ms >= least_ms && is_better) {
            best = range;
            most = support;
        }
    }
    ASSERT(best.high_ms != INT64_MIN);
    return best;
}

/* A clock that has not been heard yet may still decide a disagreement. */
static bool
may_guess(struct ring_clock *clock, const struct clock_poll *poll,
          int64_t now_ms)
{
    struct range near = {clock->host_offset_ms - clock->skew_ms,
                         clock->host_offset_ms + clock->skew_ms};

    if (poll->count == 1) return poll->serves_alone;
    if (clock->guess_ms == 0) clock->guess_ms = now_ms + GUESS_AFTER_MS;
    return now_ms >= clock->guess_ms || poll->count == poll->members ||
           count_in(poll, near) == poll->count;
}

static void
follow_peers(struct ring_clock *clock, const struct clock_poll *poll,
             int64_t now_ms)
{
    enum time_source best = TIME_UNSET;
    int64_t offset_ms = clock->offset_ms;
    uint32_t guesses = 0;
    struct range range;

    for (uint32_t i = 0; i < poll->count; i++) {
        guesses += poll->samples[i].report.source == TIME_GUESSED;
        if (poll->samples[i].report.source > best)
            best = poll->samples[i].report.source;
    }
    /* One node's guess is no better than a starting node's clock. */
    if (best == TIME_GUESSED && guesses == 1 && clock->source == TIME_UNSET)
        best = TIME_UNSET;
    if (best == TIME_UNSET && !may_guess(clock, poll, now_ms)) return;
    range = find_likeliest(clock, poll, best, now_ms);
    if (!ring_clock_is_near(nearest_in(range, offset_ms), offset_ms,
                            clock->skew_ms))
        offset_ms = middle(range);
    move(clock, offset_ms, best == TIME_UNSET ? TIME_GUESSED : best, now_ms);
}

/* Count the nodes that have at least this source, and a time in the window. */
static uint32_t
count_times(const struct clock_poll *poll, enum time_source source,
            struct range window)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < poll->count; i++)
        count += poll->samples[i].report.source >= source &&
                 overlap(ring_range(&poll->samples[i]), window);
    return count;
}

static bool
is_majority_time(const struct ring_clock *clock, const struct clock_poll *poll,
                 int64_t offset_ms)
{
    struct range near = {offset_ms - clock->skew_ms,
                         offset_ms + clock->skew_ms};

    return count_times(poll, clock->source, near) > poll->members / 2;
}

/* Return the agreed time that has `rank` earlier ones. Each counts as near to
 * this node's as its sample allows, so that slow links move no time. */
static int64_t
ranked_time(const struct ring_clock *clock, const struct clock_poll *poll,
            uint32_t rank)
{
    int64_t best_ms = INT64_MAX;

    for (uint32_t i = 0; i < poll->count; i++) {
        int64_t ms =
            nearest_in(ring_range(&poll->samples[i]), clock->offset_ms);
        uint32_t count = 0;

        for (uint32_t j = 0; j < poll->count && ms < best_ms; j++)
            count += poll->samples[j].report.source == TIME_AGREED &&
                     nearest_in(ring_range(&poll->samples[j]),
                                clock->offset_ms) <= ms;
        if (count > rank) best_ms = ms;
    }
    ASSERT(best_ms != INT64_MAX);
    return best_ms;
}

/* Of two medians the later counts, because a suspended machine loses time. The
 * earlier holds it back only from nearby: that node may hear a majority of
 * hosts, and would then not follow. */
static void
follow_median(struct ring_clock *clock, const struct clock_poll *poll,
              int64_t now_ms)
{
    uint32_t count =
        count_times(poll, TIME_AGREED, (struct range){INT64_MIN, INT64_MAX});
    int64_t early_ms = ranked_time(clock, poll, (count - 1) / 2);
    int64_t goal_ms = ranked_time(clock, poll, count / 2);
    int64_t most_ms =
        nearest_in((struct range){0, clock->skew_ms / 4 + 1},
                   now_ms / SLEW_PART - clock->decided_ms / SLEW_PART);

    if (goal_ms - early_ms <= 2 * clock->skew_ms)
        goal_ms = nearest_in(
            (struct range){early_ms, early_ms + clock->skew_ms / 2}, goal_ms);
    if (!ring_clock_is_near(goal_ms, clock->offset_ms,
                            clock->skew_ms + RING_CLOCK_JITTER_MS) &&
        is_majority_time(clock, poll, goal_ms))
        follow_majority(clock, poll, goal_ms, now_ms);
    else
        clock->offset_ms += nearest_in((struct range){-most_ms, most_ms},
                                       goal_ms - clock->offset_ms);
}

/* ---- Events ---- */

/* If it was the monotonic clock that stopped, all samples are wrong. */
void
ring_clock_note_host(struct ring_clock *clock, int64_t now_ms, int64_t host_ms,
                     int64_t slept_ms)
{
    int64_t step_ms = host_ms - now_ms - clock->host_offset_ms;
    bool is_step = !ring_clock_is_near(step_ms, 0, RING_CLOCK_JITTER_MS);
    bool has_slept = slept_ms > clock->skew_ms &&
                     ring_clock_is_near(step_ms, slept_ms, clock->skew_ms);

    if (has_slept || (!is_step && clock->offset_ms == clock->host_offset_ms))
        clock->offset_ms += step_ms;
    clock->host_offset_ms += step_ms;
    if (clock->source == TIME_UNSET) clock->offset_ms = clock->host_offset_ms;
    if (is_step) propose(clock, clock->host_offset_ms, now_ms);
}

bool
ring_clock_counts(const struct ring_clock *clock,
                  const struct clock_sample *sample, int64_t now_ms)
{
    return sample->answered_ms != 0 && sample->asked_ms >= clock->since_ms &&
           now_ms - sample->answered_ms <= RING_CLOCK_FRESH_MS;
}

void
ring_clock_decide(struct ring_clock *clock, struct clock_poll poll,
                  int64_t now_ms)
{
    int64_t offset_ms;

    ASSERT(poll.count < poll.members);
    poll.samples[poll.count++] =
        (struct clock_sample){ring_clock_report(clock, now_ms), now_ms, now_ms};
    if (poll.count > poll.members / 2 || clock->source == TIME_UNSET ||
        now_ms - clock->since_ms >= JUDGE_WITHIN_MS)
        clock->judged_offset_ms = clock->host_offset_ms;
    if (find_agreed(clock, &poll, &offset_ms))
        follow_majority(clock, &poll, offset_ms, now_ms);
    else if (clock->source != TIME_AGREED)
        follow_peers(clock, &poll, now_ms);
    else
        follow_median(clock, &poll, now_ms);
    /* One peer can step a guess, so it must not stay one. */
    if (clock->source == TIME_GUESSED &&
        is_majority_time(clock, &poll, clock->offset_ms))
        clock->source = TIME_AGREED;
    clock->decided_ms = now_ms;
}

struct clock_report
ring_clock_report(const struct ring_clock *clock, int64_t now_ms)
{
    struct clock_report report = {.host_ms = now_ms + clock->host_offset_ms,
                                  .ring_ms = now_ms + clock->offset_ms,
                                  .stamp_ms = lead_stamp_ms(clock, now_ms),
                                  .last_run_ms = clock->last_run_ms,
                                  .source = clock->source};

    if (report.stamp_ms <= report.ring_ms) report.stamp_ms = 0;
    return report;
}

int64_t
ring_clock_host_skew_ms(const struct ring_clock *clock,
                        const struct clock_sample *sample)
{
    return nearest_in(host_range(sample), clock->host_offset_ms) -
           clock->host_offset_ms;
}
