/*
 * run.h - at a primary: run an ordered piece from the ledger, or drop it.
 *
 * The coordinator and recovery may both ask for that. The ledger decides
 * whether the piece runs, and its replies are logged under the number that the
 * coordinator has reserved. So the request's own number is never logged.
 *
 * Both functions need the sets' lock.
 */
#ifndef COORD_WINDOWS_RUN_H
#define COORD_WINDOWS_RUN_H

#include "coord/state.h"
#include "coord/windows/format.h"

/* In place of rset_admit(). */
enum rset_admission run_admit(struct execution *exec,
                              const struct local_set *local,
                              const struct window_head *head,
                              struct bytes *reply);
/* Without an entry afterwards, the request must wait. */
void run_execute(struct execution *exec, const struct cmd_call *request,
                 const struct window_head *head);

#endif
