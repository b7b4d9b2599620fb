/*
 * exact_requests.h - random commands, and what their replies show of the keys.
 */
#ifndef SIM_SWARMS_EXACT_REQUESTS_H
#define SIM_SWARMS_EXACT_REQUESTS_H

#include "sim/swarms/exact_history.h"

enum { EXACT_STEPS_MAX = 3, EXACT_NAME_BYTES = 16 };

/* Some keys begin with these, for a quorum and a co-location rule. */
#define EXACT_QUORUM_PREFIX "q:"
#define EXACT_RULE_PREFIX "c:"

enum exact_mix {
    MIX_ALL,
    MIX_READS,
    MIX_SETS,  /* blind writes, as a loader sends */
    MIX_MULTI, /* what follows a WATCH */
};

struct exact_load {
    struct exact_history history;
    uint32_t hot_in_ten; /* of the text keys that are drawn */
    uint32_t padding;    /* of a value, at most */
    bool has_large_values;
};

/* What is needed to understand a reply. */
struct exact_request {
    uint32_t command;
    uint32_t lines; /* the last one has the result */
    bool is_array;  /* that result has one element for each step */
    uint32_t step_count;
    struct exact_step {
        const struct exact_verb *verb;
        uint32_t first, count; /* of the command's accesses */
    } steps[EXACT_STEPS_MAX];
};

struct exact_name {
    char text[EXACT_NAME_BYTES];
};

struct exact_name exact_key_name(uint32_t key);
uint32_t exact_draw_text_key(const struct exact_load *load);
/* Create the hashes and lists. */
void exact_prepare_keys(struct exact_load *load);
/* Both add a command to the history, and its RESP to `out`. */
struct exact_request exact_draw_request(struct exact_load *load,
                                        enum exact_mix mix, struct buf *out);
struct exact_request exact_read_key(struct exact_load *load, uint32_t key,
                                    struct buf *out);
/* Record the result of a command whose outcome is set. */
void exact_take_result(struct exact_load *load,
                       const struct exact_request *request, struct bytes reply);

#endif
