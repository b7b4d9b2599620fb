/*
 * score.h - score a match as Redis's BM25STD does.
 */
#ifndef STORAGE_QUERY_SCORE_H
#define STORAGE_QUERY_SCORE_H

#include "storage/query/leaf.h"

/* The subject must match the query. Return false if a value that decides the
 * score is unknown. A row and its document get the same bits, on any node. */
bool score_match(struct query *query, const struct subject *subject,
                 double *score);

#endif
