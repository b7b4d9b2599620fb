/*
 * age_probe.h - measures what a ring costs, for age_swarm's table.
 */
#ifndef SIM_AGE_PROBE_H
#define SIM_AGE_PROBE_H

#include "sim/swarms/age_load.h"

enum age_figure {
    AGE_DOWN_MS,
    AGE_RESTART_MS,
    AGE_JOIN_MS,
    AGE_HEAL_MS,
    AGE_IDLE_BUS,
    AGE_IDLE_EVENTS,
    AGE_INCR_BUS,
    AGE_INCR_LOG,
    AGE_INCR_EVENTS,
    AGE_HSET_BUS,
    AGE_HSET_LOG,
    AGE_HSET_EVENTS,
    AGE_DEL_BUS,
    AGE_DEL_LOG,
    AGE_DEL_EVENTS,
    AGE_COUNTER_BYTES,
    AGE_REPORT_BYTES,
    AGE_ROWS, /* this and the following are the peaks of a year */
    AGE_MEMBERS_FILE,
    AGE_CATALOG_FILE,
    AGE_LOG_FILES,
    AGE_HEAP,
    AGE_FIGURES
};

struct age_row {
    double figures[AGE_FIGURES];
};

/* Both work in copies of the process, so the ring stays as it is. */
/* Raise the row's peaks to the present sizes of the largest node. */
void age_probe_peaks(struct age_load *load, struct age_row *row);
/* Measure the other figures, and check the ring at rest. */
void age_probe(struct age_load *load, struct age_row *row);

#endif
