/*
 * meter.h - one line of progress on standard error. A terminal gets it redrawn
 * in place; anything else gets a new line every two seconds.
 */
#ifndef CTL_MIGRATE_METER_H
#define CTL_MIGRATE_METER_H

#include "base/base.h"

struct meter {
    bool is_terminal;
    int64_t start_ms, due_ms;
};

void meter_init(struct meter *meter);
/* Does nothing until the next line is due. */
void meter_show(struct meter *meter, const char *format, ...) PRINTF_LIKE(2, 3);
/* Make the next line due at once. */
void meter_hurry(struct meter *meter);
int64_t meter_elapsed_ms(const struct meter *meter);
/* Erase the line from a terminal, before other output. */
void meter_clear(void);
/* Print a message that stays. */
void meter_note(const char *format, ...) PRINTF_LIKE(1, 2);

#endif
