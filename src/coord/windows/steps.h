/*
 * steps.h - send the requests of a worker's windows.
 */
#ifndef COORD_WINDOWS_STEPS_H
#define COORD_WINDOWS_STEPS_H

#include "coord/state.h"

void window_steps_init(struct coord *coord);
void window_steps_deinit(struct coord *coord);
/* Call it at coord->windows.due_ms. */
void window_steps_turn(struct coord *coord);

#endif
