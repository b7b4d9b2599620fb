/*
 * The transitive closure of the commands' order, and the report of a cycle.
 */
#include "sim/swarms/exact_graph.h"

#include "base/memory.h"

#include <stdio.h>

enum mark { UNSEEN, OPEN, CLOSED };
enum { NO_CYCLE = UINT32_MAX };

static void *
zeroed(size_t count, size_t size)
{
    return memset(mem_must(count * size), 0, count * size);
}

void
exact_graph_init(struct exact_graph *graph, struct exact_history *history)
{
    *graph = (struct exact_graph){.history = history,
                                  .words = history->count / 64 + 1};
    graph->edges = zeroed(history->count, sizeof(*graph->edges));
    graph->ancestors = zeroed(history->count, graph->words * sizeof(uint64_t));
}

void
exact_graph_deinit(struct exact_graph *graph)
{
    for (uint32_t i = 0; i < graph->history->count; i++)
        buf_deinit(&graph->edges[i]);
    mem_free(graph->edges);
    mem_free(graph->ancestors);
}

void
exact_graph_add(struct exact_graph *graph, struct exact_edge edge)
{
    if (edge.from == edge.to || exact_precedes(graph, edge.from, edge.to))
        return;
    buf_must_add(&graph->edges[edge.to], &edge, sizeof(edge));
    graph->has_grown = true;
}

/* Return NULL after the last edge that ends at the command. */
static const struct exact_edge *
edge_to(const struct exact_graph *graph, uint32_t number, size_t index)
{
    const struct buf *edges = &graph->edges[number];

    if (index >= edges->used / sizeof(struct exact_edge)) return NULL;
    return (const struct exact_edge *)(const void *)edges->data + index;
}

/* Search backwards from `start`. Return the length of its shortest cycle, in
 * which `steps` has the edge that leaves each command. */
static uint32_t
find_cycle(const struct exact_graph *graph, uint32_t start,
           const struct exact_edge **steps)
{
    uint32_t count = graph->history->count, used = 1, length = 1;
    uint32_t *queue = zeroed(count + 1, sizeof(*queue));
    const struct exact_edge *edge;

    for (uint32_t i = 0; i < count; i++)
        steps[i] = NULL;
    queue[0] = start;
    for (uint32_t at = 0; at < used && steps[start] == NULL; at++) {
        for (size_t i = 0; (edge = edge_to(graph, queue[at], i)) != NULL; i++) {
            if (steps[edge->from] != NULL) continue;
            steps[edge->from] = edge;
            queue[used++] = edge->from;
        }
    }
    mem_free(queue);
    ASSERT(steps[start] != NULL);
    for (edge = steps[start]; edge->to != start; edge = steps[edge->to])
        length++;
    return length;
}

static void
print_step(const struct exact_graph *graph, const struct exact_edge *edge)
{
    exact_history_print(graph->history, edge->from);
    switch (edge->reason) {
    case BY_TIME: puts("    was answered before the sending of"); break;
    case BY_CONNECTION: puts("    precedes on its connection"); break;
    case BY_VALUE: printf("    is seen in key %u by\n", edge->key); break;
    case BY_MISS: printf("    has an older key %u than\n", edge->key); break;
    case BY_OVERWRITE:
        printf("    shares its key %u with #%u, which precedes #%u:\n        ",
               edge->key, edge->first, edge->second);
        exact_history_print(graph->history, edge->first);
        printf("        ");
        exact_history_print(graph->history, edge->second);
        puts("    so it precedes");
    }
}

/* Another command of the cycle may have a shorter one. */
static void
report_cycle(const struct exact_graph *graph, uint32_t start)
{
    uint32_t count = graph->history->count, best = start, at = start;
    const struct exact_edge **first = zeroed(2 * (size_t)count, sizeof(void *));
    const struct exact_edge **steps = first + count;
    uint32_t least = find_cycle(graph, start, first);

    while ((at = first[at]->to) != start) {
        uint32_t length = find_cycle(graph, at, steps);

        if (length >= least) continue;
        least = length;
        best = at;
    }
    (void)find_cycle(graph, best, steps);
    at = best;
    do {
        print_step(graph, steps[at]);
    } while ((at = steps[at]->to) != best);
    printf("#%u\n", best);
    ordered_fail(graph->history->world, "%u commands form a cycle", least);
    mem_free((void *)first);
}

/* Return a command of a cycle. Most edges come from earlier commands, which are
 * closed already, so the recursion is shallow. */
static uint32_t
close_command(struct exact_graph *graph, enum mark *marks, uint32_t number)
{
    uint64_t *row = exact_ancestors(graph, number);
    const struct exact_edge *edge;

    if (marks[number] != UNSEEN)
        return marks[number] == OPEN ? number : NO_CYCLE;
    marks[number] = OPEN;
    for (size_t i = 0; (edge = edge_to(graph, number, i)) != NULL; i++) {
        uint32_t found = close_command(graph, marks, edge->from);
        const uint64_t *earlier = exact_ancestors(graph, edge->from);

        if (found != NO_CYCLE) return found;
        for (uint32_t k = 0; k < graph->words; k++)
            row[k] |= earlier[k];
        row[edge->from / 64] |= UINT64_C(1) << edge->from % 64;
    }
    marks[number] = CLOSED;
    return NO_CYCLE;
}

bool
exact_graph_close(struct exact_graph *graph)
{
    enum mark *marks = zeroed(graph->history->count, sizeof(*marks));
    uint32_t found = NO_CYCLE;

    for (uint32_t i = 0; i < graph->history->count && found == NO_CYCLE; i++)
        found = close_command(graph, marks, i);
    mem_free(marks);
    if (found != NO_CYCLE) report_cycle(graph, found);
    graph->has_grown = false;
    return found == NO_CYCLE;
}
