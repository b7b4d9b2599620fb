#include "ctl/migrate/meter.h"

#include "ctl/wait.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

enum { REDRAW_MS = 200, LINE_MS = 2000 };

static void
postpone(struct meter *meter)
{
    meter->due_ms = wait_now_ms() + (meter->is_terminal ? REDRAW_MS : LINE_MS);
}

void
meter_init(struct meter *meter)
{
    *meter = (struct meter){.is_terminal = isatty(STDERR_FILENO),
                            .start_ms = wait_now_ms()};
    postpone(meter);
}

void
meter_show(struct meter *meter, const char *format, ...)
{
    char text[256];
    va_list args;

    if (wait_now_ms() < meter->due_ms) return;
    postpone(meter);
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    /* A wrapped line could not be redrawn. */
    fprintf(stderr, meter->is_terminal ? "\r\033[K\033[?7l%s\033[?7h" : "%s\n",
            text);
}

void
meter_hurry(struct meter *meter)
{
    meter->due_ms = 0;
}

int64_t
meter_elapsed_ms(const struct meter *meter)
{
    return wait_now_ms() - meter->start_ms;
}

void
meter_clear(void)
{
    if (isatty(STDERR_FILENO)) fputs("\r\033[K", stderr);
}

void
meter_note(const char *format, ...)
{
    char text[2048];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    meter_clear();
    fprintf(stderr, "kula-ctl: %s\n", text);
}
