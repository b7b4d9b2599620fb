/*
 * answers.h - take the replies of a window's requests, and pass them on to its
 * commands.
 */
#ifndef COORD_WINDOWS_ANSWERS_H
#define COORD_WINDOWS_ANSWERS_H

#include "coord/windows/window.h"

/* The op of a request that this worker has made is done. */
void window_answers_take(struct coord *coord, struct op *op);
/* None of the piece's commands is held. */
void window_answers_refuse(const struct window *window,
                           const struct window_piece *piece,
                           enum hold_fate fate);
/* Choose the members that ORDER is to name, and answer those that have failed.
 * Return false, and change nothing, if all would wait for a slow set anyway. */
bool window_answers_choose(struct coord *coord, struct window *window);
/* Return the members that have not been ordered to their queues. */
void window_answers_release(struct coord *coord, struct window *window);

#endif
