/*
 * headline.h - shorten a verdict, so that an operator takes it in at a glance.
 *
 * kula-ctl status and the web console show these texts. Programs get the full
 * list of problems as well.
 */
#ifndef CLUSTER_DIAGNOSIS_HEADLINE_H
#define CLUSTER_DIAGNOSIS_HEADLINE_H

#include "cluster/diagnosis/verdict.h"

struct headline {
    /* What commands fail, if that is known, and then the main cause. It ends
     * with a zero byte, and is "" if there is no problem. */
    struct buf text;
    /* The problems, with one line for all nodes that have the same. Each ends
     * with a zero byte. */
    struct buf lines;
    uint32_t line_count;
    bool quotes_line; /* the text has the first line as its cause */
};

struct headline headline_make(const struct verdict_input *input,
                              const struct verdict *verdict);
void headline_deinit(struct headline *headline);

#endif
