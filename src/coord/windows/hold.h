/*
 * hold.h - at a primary: decide which commands of a piece can be held, and log
 * them.
 */
#ifndef COORD_WINDOWS_HOLD_H
#define COORD_WINDOWS_HOLD_H

#include "coord/state.h"
#include "coord/windows/format.h"

/* With the sets' lock. Without an entry afterwards, the request must wait. */
void hold_execute(struct execution *exec, const struct cmd_call *request,
                  struct window_head *head);

#endif
