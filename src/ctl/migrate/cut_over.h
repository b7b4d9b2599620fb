/*
 * cut_over.h - the signals of `import --follow`.
 *
 * After cut_over_offer(), the first SIGINT or SIGTERM asks for the cut-over.
 * Any other such signal ends the process with CTL_INTERRUPTED.
 */
#ifndef CTL_MIGRATE_CUT_OVER_H
#define CTL_MIGRATE_CUT_OVER_H

#include "ctl/migrate/failure.h"
#include "ctl/migrate/meter.h"

enum { CUT_OVER_QUIET_MS = 1000 }; /* without writes, before it completes */

/* Tell the user that `keys` are copied and how to cut over. */
void cut_over_offer(struct meter *meter, uint64_t keys);
/* Return when the request was first noticed, or 0 if there is none. */
int64_t cut_over_requested_ms(void);

/* Have another thread run `clean_up` once: before a signal, also SIGHUP, ends
 * the process, or else in cut_over_clean_up(). A further signal interrupts it.
 * Returns false after setting the failure. */
bool cut_over_set_cleanup(void (*clean_up)(void *context), void *context,
                          struct failure *failure);
/* Does nothing if no cleanup is set. */
void cut_over_clean_up(void);

#endif
