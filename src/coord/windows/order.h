/*
 * order.h - at the primary of an ordering set: log the order of windows, and
 * answer other sets' questions about it.
 *
 * Both functions need the sets' lock, and append an entry.
 */
#ifndef COORD_WINDOWS_ORDER_H
#define COORD_WINDOWS_ORDER_H

#include "coord/state.h"
#include "coord/windows/format.h"

void order_execute(struct execution *exec, const struct cmd_call *request,
                   const struct window_head *head);
void order_answer(struct execution *exec, const struct cmd_call *request,
                  const struct window_head *head);

#endif
