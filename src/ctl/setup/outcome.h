/*
 * outcome.h - what the verbs of this folder print: what they did, and the steps
 * that the user must take next.
 */
#ifndef CTL_SETUP_OUTCOME_H
#define CTL_SETUP_OUTCOME_H

#include "ctl/ctl.h"
#include "ctl/json.h"

struct outcome {
    struct json json; /* the verb adds its own fields */
    struct buf object;
    /* Each item of these ends with a newline. */
    struct buf done, warnings, steps;
};

void outcome_init(struct outcome *outcome, const struct ctl *ctl);
/* Print it if `code` is CTL_OK, and free it. Returns `code`. */
int outcome_finish(struct outcome *outcome, const struct ctl *ctl, int code);
/* Write the lines as a JSON array of strings. */
void outcome_put_array(struct json *json, const char *name, struct bytes lines);

#endif
