/*
 * log_elements.h - the elements of collections as keys of log_swarm.c.
 *
 * There is one collection of each kind, with ELEMENTS_EACH elements. A command
 * sets or removes an element whatever it was, so each has a history like a
 * string's. An element's state is the number in its value, or 0 if it is
 * absent.
 */
#ifndef SIM_LOG_ELEMENTS_H
#define SIM_LOG_ELEMENTS_H

#include "sim/sim.h"

enum element_kind {
    ELEMENTS_HASH,
    ELEMENTS_SET,
    ELEMENTS_ZSET,
    ELEMENTS_STRING,
    ELEMENTS_LIST,
    ELEMENT_KINDS
};

enum { ELEMENTS_EACH = 5, ELEMENTS_HEAVY = 2 };
enum { ELEMENT_MEMBER = 1 }; /* the state of every member of a set */

struct log_element {
    enum element_kind kind;
    uint32_t index;
    uint32_t ballast; /* extra bytes of the first ELEMENTS_HEAVY elements */
};

const char *log_element_key(enum element_kind kind);
/* Append a command that gives the element a value, and return its state. A
 * list's element must exist, unless `appends` is set. */
uint64_t log_element_set(struct log_element element, uint64_t unique,
                         bool appends, struct buf *out);
/* Not for lists. */
void log_element_remove(struct log_element element, struct buf *out);
/* Write a command line that asks for the element, with a final zero. */
void log_element_query(struct log_element element, struct buf *line);
/* Return the state in the reply to that. */
uint64_t log_element_state(const char *reply);

#endif
