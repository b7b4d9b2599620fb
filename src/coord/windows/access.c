#include "coord/windows/access.h"

#include "base/number.h"
#include "redis/command/attempt.h"

/* Producers often send EXPIRE with each XADD. */
static bool
keeps_groups(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    int64_t seconds;

    if (strcmp(spec->group, "stream") == 0) return spec->parent == NULL;
    return spec->classify == write_class_expire &&
           strcmp(spec->name, "expire") == 0 &&
           number_parse_int(call->args[2], &seconds) && seconds > 0;
}

static NOINLINE struct ledger_access
access_of_attempt(const struct cmd_call *call)
{
    switch (attempt_role_of(call)) {
    case ATTEMPT_POPS:
        return (struct ledger_access){.does = LEDGER_CHANGES | LEDGER_REMOVES};
    case ATTEMPT_DELIVERS:
        return (struct ledger_access){.does = LEDGER_CHANGES};
    case ATTEMPT_NEEDS_GROUPS:
        return (struct ledger_access){LEDGER_CHANGES, LEDGER_REMOVES};
    case ATTEMPT_NEEDS_ABSENCE:
        return (struct ledger_access){.forbids = LEDGER_CREATES};
    case ATTEMPT_OTHER: break;
    }
    return (struct ledger_access){.does = LEDGER_ANY_EFFECT};
}

struct ledger_access
access_of(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;

    if (!(spec->flags & CMD_WRITE)) return (struct ledger_access){0};
    if (UNLIKELY(spec->flags & CMD_ATTEMPT)) return access_of_attempt(call);
    if (spec->classify != write_class_set && keeps_groups(call))
        return (struct ledger_access){.does = LEDGER_CHANGES | LEDGER_CREATES};
    return (struct ledger_access){.does = LEDGER_ANY_EFFECT};
}
