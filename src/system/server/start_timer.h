/*
 * start_timer.h - extend systemd's timeout until the node is ready, and while
 * it saves its data at a stop.
 *
 * A thread asks for more time every second, so no phase of the start has to.
 * That also covers phases that block in one system call, such as a sync or a
 * name lookup. Without NOTIFY_SOCKET there is no thread.
 */
#ifndef SYSTEM_SERVER_START_TIMER_H
#define SYSTEM_SERVER_START_TIMER_H

#include "redis/command/command.h"

struct start_timer;

/* NULL: the thread could not be created; errno says why. */
struct start_timer *start_timer_new(void);
/* Report the progress in `facts`, which must be valid until the timer stops. */
void start_timer_watch(struct start_timer *timer,
                       const struct load_facts *facts);
/* No status is sent after this returns. Any thread may call it, repeatedly. */
void start_timer_stop(struct start_timer *timer);
void start_timer_set_saving(struct start_timer *timer, bool is_saving);
void start_timer_free(struct start_timer *timer); /* NULL is fine */

#endif
