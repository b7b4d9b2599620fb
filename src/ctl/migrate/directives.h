/*
 * directives.h - what a ring needs in kula.conf so that the clients of a
 * source's Sentinels can keep their master name and passwords.
 */
#ifndef CTL_MIGRATE_DIRECTIVES_H
#define CTL_MIGRATE_DIRECTIVES_H

#include "ctl/migrate/source.h"

/* Replace `out` with a line for each directive that the ring's contacted node
 * lacks, or for all if `ring` is NULL. Passwords appear as placeholders. */
void directives_find(const struct source *source, const struct ctl *ring,
                     struct buf *out);
/* These take the lines of directives_find(). */
void directives_write(struct bytes lines, struct buf *out);
void directives_json(struct bytes lines, struct json *json);

#endif
