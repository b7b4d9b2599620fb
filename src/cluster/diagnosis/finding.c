#include "cluster/diagnosis/finding.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *name, *kind;
} codes[] = {
#define FINDING_ROW(id, name, kind) {name, kind},
    FINDING_CODES(FINDING_ROW)
#undef FINDING_ROW
};

void
finding_report(const struct diagnosis_sink *sink, enum finding_code code,
               const char *command, const char *format, ...)
{
    char text[FINDING_TEXT_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    sink->take(sink->self, &(struct finding){
                               .code = code, .text = text, .command = command});
}

const char *
finding_name(enum finding_code code)
{
    return codes[code].name;
}

const char *
finding_kind(enum finding_code code)
{
    return codes[code].kind;
}

enum finding_code
finding_find(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(codes); i++)
        if (strcmp(codes[i].name, name) == 0) return (enum finding_code)i;
    return FINDING_UNKNOWN;
}

bool
finding_is_note(const char *kind)
{
    return strcmp(kind, "note") == 0;
}

const char *
finding_refusal_name(enum refusal refusal)
{
    static const char *const names[] = {
        [REFUSAL_NONE] = "",
        [REFUSAL_MEMORY] = "memory",
        [REFUSAL_TIER] = "tier",
        [REFUSAL_DISK] = "disk",
        [REFUSAL_OWNER] = "other-owner",
    };

    return names[refusal];
}
