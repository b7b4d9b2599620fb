/*
 * access.h - what a command may do to its keys while it waits in a window, and
 * what others must not do to them meanwhile (README, rules 11 and 13).
 */
#ifndef COORD_WINDOWS_ACCESS_H
#define COORD_WINDOWS_ACCESS_H

#include "redis/command/command.h"
#include "storage/txn/ledger.h"

#define ACCESS_OF_WATCH ((struct ledger_access){.forbids = LEDGER_ANY_EFFECT})

/* Only an attempt in a bundle forbids anything. */
struct ledger_access access_of(const struct cmd_call *call);

static inline bool
access_excludes(struct ledger_access one, struct ledger_access other)
{
    return (one.does & other.forbids) || (other.does & one.forbids);
}

#endif
