/*
 * A node is sick if, compared with most of its witnesses, four of its last six
 * seconds were bad. One long stall is a single reading.
 *
 * Work is no symptom, because it would follow the primaries to the next node.
 * A slow command does not pause the process, and waits are not counted while
 * the node is busy. Nor is lag that the node's work explains.
 */
#include "cluster/member/sickness.h"

#include <string.h>

enum {
    PAUSED_PERCENT = 25,
    PAUSED_FACTOR = 4, /* times the witness's */
    PEAK_FACTOR = 4,
    LATE_MS = 25,  /* above twice the witness's round trip */
    LOST_MS = 100, /* on top; TCP retransmits after 200 ms or more */
    /* From these on, queues at either end can explain a late probe. */
    UNSTEADY_PERCENT = 10,
    BUSY_PERCENT = 40, /* per thread */
    BUSY_BYTES = 8 << 20,
    /* One thread applies all entries, so it alone can cause lag. */
    SATURATED_PERCENT = 80,
};

/* Bad readings, compared with one witness. */
struct symptoms {
    uint32_t paused, delayed, lossy;
};

void
sickness_add_probe(struct sickness_probes *probes, uint32_t trip_ms,
                   uint32_t wait_ms)
{
    if (probes->longest_ms == 0 || wait_ms < probes->least_wait_ms)
        probes->least_wait_ms = wait_ms;
    if (wait_ms > probes->most_wait_ms) probes->most_wait_ms = wait_ms;
    if (trip_ms >= probes->longest_ms) probes->longest_ms = trip_ms + 1;
}

static struct sickness_probes
probes_of(const struct sickness_reading *reading, uint32_t number)
{
    for (uint32_t i = 0; i < SICKNESS_WITNESSES; i++) {
        if (reading->witnesses[i].number == number)
            return reading->witnesses[i].probes;
    }
    return (struct sickness_probes){0};
}

/* This rises two readings before a verdict and falls two after it. So trouble
 * that all nodes share is in the reports for as long as it matters. */
static uint32_t
second_highest(const uint32_t values[SICKNESS_WINDOW])
{
    uint64_t highest = 0, second = 0;

    for (uint32_t i = 0; i < SICKNESS_WINDOW; i++) {
        second = max_u64(second, min_u64(highest, values[i]));
        highest = max_u64(highest, values[i]);
    }
    return (uint32_t)second;
}

static struct sickness_report
report_of(const struct sickness_reading readings[SICKNESS_WINDOW])
{
    struct sickness_report report = {.quota_cores = readings->quota_cores};
    uint32_t values[SICKNESS_WINDOW];

    for (uint32_t i = 0; i < SICKNESS_WINDOW; i++)
        values[i] = readings[i].paused_percent;
    report.paused_percent = second_highest(values);
    for (uint32_t k = 0; k < SICKNESS_WITNESSES; k++) {
        uint32_t number = readings->witnesses[k].number, trip_ms;

        for (uint32_t i = 0; i < SICKNESS_WINDOW; i++)
            values[i] = probes_of(&readings[i], number).longest_ms;
        trip_ms = second_highest(values);
        if (trip_ms != 0 && (report.trip_ms == 0 || trip_ms < report.trip_ms))
            report.trip_ms = trip_ms;
    }
    return report;
}

/* With equal quotas, only the busiest node is throttled. Its pauses have
 * another cause if it gets far less CPU than it once did. */
static bool
is_starved(const struct sickness *sickness, const struct sickness_reading *own,
           const struct sickness_report *peer)
{
    return own->paused_percent >= PAUSED_PERCENT &&
           own->paused_percent / PAUSED_FACTOR >= peer->paused_percent &&
           (own->quota_cores == 0 || peer->quota_cores == 0 ||
            own->quota_cores < peer->quota_cores ||
            own->cpu_percent < sickness->peak_cpu_percent / PEAK_FACTOR);
}

static bool
can_judge_link(const struct sickness_reading *own,
               const struct sickness_report *peer)
{
    return own->paused_percent < UNSTEADY_PERCENT &&
           peer->paused_percent < UNSTEADY_PERCENT &&
           own->cpu_percent < BUSY_PERCENT * own->threads &&
           own->bus_bytes < BUSY_BYTES;
}

static struct symptoms
compare(const struct sickness *sickness, const struct sickness_witness *witness)
{
    uint64_t late_ms = LATE_MS + 2 * (uint64_t)witness->report.trip_ms;
    struct symptoms symptoms = {0};

    for (uint32_t i = 0; i < SICKNESS_WINDOW; i++) {
        const struct sickness_reading *own = &sickness->readings[i];
        struct sickness_probes probes = probes_of(own, witness->number);

        symptoms.paused += is_starved(sickness, own, &witness->report);
        if (!can_judge_link(own, &witness->report)) continue;
        if (probes.least_wait_ms > late_ms) {
            symptoms.delayed++;
        } else if (probes.most_wait_ms > late_ms + LOST_MS) {
            symptoms.lossy++;
        }
    }
    return symptoms;
}

/* The node's own clients compete with entries for its CPU and its network. */
static bool
is_lagging(const struct sickness *sickness)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < SICKNESS_WINDOW; i++) {
        const struct sickness_reading *own = &sickness->readings[i];

        count += own->is_laggard &&
                 own->cpu_percent <
                     min_u64(BUSY_PERCENT * own->threads, SATURATED_PERCENT) &&
                 2 * own->client_bytes <= own->bus_bytes;
    }
    return count >= SICKNESS_BAD_READINGS;
}

struct sickness_verdict
sickness_step(struct sickness *sickness, const struct sickness_reading *reading)
{
    struct sickness_verdict verdict = {.cause = SICK_NONE};
    uint32_t witnesses = 0, starved = 0, slow = 0, lossy = 0;

    memmove(sickness->readings + 1, sickness->readings,
            (SICKNESS_WINDOW - 1) * sizeof(*reading));
    sickness->readings[0] = *reading;
    if (reading->cpu_percent > sickness->peak_cpu_percent)
        sickness->peak_cpu_percent = reading->cpu_percent;
    verdict.report = report_of(sickness->readings);
    for (uint32_t i = 0; i < SICKNESS_WITNESSES; i++) {
        const struct sickness_witness *witness = &reading->witnesses[i];
        struct symptoms bad;

        if (witness->number == 0) continue;
        witnesses++;
        bad = compare(sickness, witness);
        verdict.is_suspect |= bad.paused + bad.delayed + bad.lossy > 0;
        if (!witness->is_recent) continue;
        starved += bad.paused >= SICKNESS_BAD_READINGS;
        if (witness->report.trip_ms == 0 ||
            bad.delayed + bad.lossy < SICKNESS_BAD_READINGS)
            continue;
        slow++;
        lossy += bad.lossy > bad.delayed;
    }
    if (2 * starved > witnesses) {
        verdict.cause = SICK_CPU;
    } else if (2 * slow > witnesses && slow > 1) { /* one link has two ends */
        verdict.cause = 2 * lossy > slow ? SICK_LOSS : SICK_DELAY;
    } else if (is_lagging(sickness)) {
        verdict.cause = SICK_LAG;
    }
    return verdict;
}

const char *
sickness_text(enum sickness_cause cause)
{
    static const char *const texts[SICK_CAUSES] = {
        [SICK_CPU] = "is starved of CPU",
        [SICK_DELAY] = "has a slow network",
        [SICK_LOSS] = "is losing packets",
        [SICK_DISK] = "has a stalled disk",
        [SICK_SPACE] = "is short of disk space",
        [SICK_LAG] = "lags behind the other copies",
    };

    return texts[cause];
}
