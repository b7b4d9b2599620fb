/*
 * age_load.h - the daily writes of age_swarm, and the oracle for their results.
 * The data has the same size on every day after the first month.
 */
#ifndef SIM_AGE_LOAD_H
#define SIM_AGE_LOAD_H

#include "sim/past.h"

enum { AGE_COUNTERS = 100, AGE_HASHES = 10 };

/* Zero it, then set `past`. */
struct age_load {
    struct past *past;
    uint32_t day;    /* the last that was written, from 1 */
    uint32_t rounds; /* the value of each permanent counter */
};

/* Send inline commands as one pipeline, and empty `lines`. An error or a
 * missing reply is a failure. Return the replies, valid until the node's next
 * call. */
const char *age_send(struct past *past, uint32_t node, struct buf *lines);
/* Increment each counter:N. That needs no owner of theirs. */
void age_load_counters(struct age_load *load, uint32_t node);
/* Do that, and change each hash:N. */
void age_load_round(struct age_load *load, uint32_t node);
/* The next day's round, its other keys, and its changes of the configuration.
 */
void age_load_day(struct age_load *load, uint32_t node);
/* Publish the list of a new member's users, which must go when it has left. */
void age_load_user_file(struct age_load *load, uint32_t node);
/* At every member, the sums are exact and what was deleted is absent. */
void age_load_check(const struct age_load *load);

#endif
