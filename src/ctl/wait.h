/*
 * wait.h - polling with a deadline.
 */
#ifndef CTL_WAIT_H
#define CTL_WAIT_H

#include "ctl/ctl.h"

/* Monotonic time. */
int64_t wait_now_ms(void);
/* Unix time. */
int64_t wait_wall_ms(void);
/* The deadline for data transfers. A plain --wait sets no limit on them. */
int64_t wait_deadline_ms(const struct ctl *ctl);
/* Sleep until the next poll. Returns false at once if the deadline is past. */
bool wait_pause(int64_t deadline_ms);
/* Print "waiting: " and the reason to standard error, two seconds after the
 * first call and then every ten. *due_ms must start as 0. */
void wait_explain(int64_t *due_ms, const char *format, ...) PRINTF_LIKE(2, 3);
/* Make Ctrl-C explain that the change continues. */
void wait_detach_on_interrupt(void);

#endif
