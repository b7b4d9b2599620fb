/*
 * metric_table.h - every metric, and where its value is in the reports.
 *
 * A source is a path through the object of document_reports(), with steps
 * separated by '/':
 *
 *     name            the member with that name
 *     prefix{label}   each member whose name has the prefix; the rest of the
 *                     name is the label's value
 *     {a=path,b=path} label a has the value at that path, with '.' between its
 *                     steps; on an array, this applies to each element
 *     name=text       1 if the member equals the text, otherwise 0
 *
 * A path that ends on an object has the value 1. A path that leads nowhere has
 * no sample. For a histogram, the path ends on an object with `calls`, `usec`,
 * and a cumulative count for each upper bound, named BOUND or le_BOUND.
 */
#ifndef SYSTEM_ADMIN_METRIC_TABLE_H
#define SYSTEM_ADMIN_METRIC_TABLE_H

enum metric_type { COUNTER, GAUGE, SUMMARY, HISTOGRAM };

struct metric {
    const char *name; /* NULL ends the table */
    enum metric_type type;
    const char *source;
    unsigned divisor; /* converts the source's unit into the metric's */
    const char *help;
};

extern const struct metric metric_table[];

#endif
