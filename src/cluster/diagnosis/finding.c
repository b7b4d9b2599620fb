#include "cluster/diagnosis/finding.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static void report(const struct diagnosis_sink *sink, struct finding finding,
                   const char *format, va_list arguments) PRINTF_LIKE(3, 0);

static void
report(const struct diagnosis_sink *sink, struct finding finding,
       const char *format, va_list arguments)
{
    char text[FINDING_TEXT_BYTES];

    (void)vsnprintf(text, sizeof(text), format, arguments);
    finding.text = text;
    sink->take(sink->self, &finding);
}

void
finding_warn(const struct diagnosis_sink *sink, const char *command,
             const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    report(sink, (struct finding){.kind = "setup", .command = command}, format,
           arguments);
    va_end(arguments);
}

void
finding_note(const struct diagnosis_sink *sink, const char *command,
             const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    report(sink, (struct finding){.kind = "note", .command = command}, format,
           arguments);
    va_end(arguments);
}

bool
finding_is_note(const char *kind)
{
    return strcmp(kind, "note") == 0;
}
