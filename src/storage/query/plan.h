/*
 * plan.h - work out what a parsed query needs: which terms and fields of a
 * document, which scores, and whether the index must be counted for them.
 */
#ifndef STORAGE_QUERY_PLAN_H
#define STORAGE_QUERY_PLAN_H

#include "storage/query/tokens.h"

/* Complete a query whose tree, order and limits are set. */
void plan_query(struct parser *parser);

#endif
