/*
 * uneven_weight.h - tell an operator that equal nodes have unequal shares.
 *
 * Members keep their weights when they are resized. The difference may also be
 * wanted, so this is a note. Each node reports its own weight.
 */
#ifndef NODE_REPORTS_UNEVEN_WEIGHT_H
#define NODE_REPORTS_UNEVEN_WEIGHT_H

struct diagnosis_sink;
struct worker;

void uneven_weight_check(struct worker *worker,
                         const struct diagnosis_sink *sink);

#endif
