/*
 * exact_graph.h - which commands must precede which, and why.
 */
#ifndef SIM_SWARMS_EXACT_GRAPH_H
#define SIM_SWARMS_EXACT_GRAPH_H

#include "sim/swarms/exact_history.h"

enum exact_reason {
    BY_TIME,
    BY_CONNECTION,
    BY_VALUE,     /* the later one has seen the earlier one's write */
    BY_MISS,      /* the earlier one has not seen the later one's write */
    BY_OVERWRITE, /* the same, inferred from `first` preceding `second` */
};

struct exact_edge {
    uint32_t from, to;
    enum exact_reason reason;
    uint32_t key, first, second;
};

struct exact_graph {
    struct exact_history *history;
    struct buf *edges;   /* for each command, those that end at it */
    uint64_t *ancestors; /* a row of `words` for each command */
    uint32_t words;
    bool has_grown; /* since exact_graph_close() */
};

static inline bool
exact_row_has(const uint64_t *row, uint32_t number)
{
    return row[number / 64] >> number % 64 & 1;
}

static inline uint64_t *
exact_ancestors(const struct exact_graph *graph, uint32_t number)
{
    return graph->ancestors + (size_t)number * graph->words;
}

/* As of the last exact_graph_close(). No command precedes itself. */
static inline bool
exact_precedes(const struct exact_graph *graph, uint32_t a, uint32_t b)
{
    return exact_row_has(exact_ancestors(graph, b), a);
}

void exact_graph_init(struct exact_graph *graph, struct exact_history *history);
void exact_graph_deinit(struct exact_graph *graph);
/* Ignores loops, and edges that follow from others. */
void exact_graph_add(struct exact_graph *graph, struct exact_edge edge);
/* Find all ancestors. If there is a cycle, print it and fail the world. */
bool exact_graph_close(struct exact_graph *graph);

#endif
