/*
 * document.h - turn the replies of commands into JSON values.
 *
 * Every function returns a new reference.
 */
#ifndef SYSTEM_ADMIN_DOCUMENT_H
#define SYSTEM_ADMIN_DOCUMENT_H

#include "base/bytes.h"

#include <jansson.h>

/* Make Jansson allocate through base/memory.h, so that it never returns NULL
 * for lack of memory. Call it before any other use of Jansson. */
void document_init(void);

/* A string. A byte that is no part of a UTF-8 character is written as \xNN. */
json_t *document_text(struct bytes bytes);

/*
 * Convert a RESP3 map of reports (node/reports/observe.h) into an object. INFO
 * becomes an object of sections, and slow log entries become objects. Return
 * NULL if the bytes are not such a map.
 */
json_t *document_reports(struct bytes resp);

/* Convert observation.answers into an array of such objects, each with the
 * node's `number`, in that order. Malformed answers are left out. */
json_t *document_answers(struct bytes answers);

#endif
