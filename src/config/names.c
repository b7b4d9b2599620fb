/*
 * Names of directives: exact, by another name, and the nearest to a misspelt
 * one. Names are looked up at the start and by CONFIG alone, so plain walks
 * through the table do.
 */
#include "config/settings.h"

#include "base/spelling.h"
#include "config/table.h"

const char *
settings_name(enum setting id)
{
    return table_row(id)->name;
}

const char *
settings_reason(enum setting id)
{
    return table_row(id)->reason;
}

enum setting_use
settings_use(enum setting id)
{
    return table_row(id)->use;
}

enum setting_scope
settings_scope(enum setting id)
{
    return table_row(id)->scope;
}

enum setting_moment
settings_moment(enum setting id)
{
    return table_row(id)->moment;
}

const char *
settings_default(enum setting id)
{
    return table_row(id)->fallback;
}

bool
settings_is_shared(enum setting id)
{
    return (table_row(id)->flags & F_SHARED) != 0;
}

bool
settings_spreads(enum setting id)
{
    return (table_row(id)->flags & F_SPREADS) != 0;
}

bool
settings_is_secret(enum setting id)
{
    return (table_row(id)->flags & F_SECRET) != 0;
}

bool
settings_is_immutable(enum setting id)
{
    return settings_moment(id) != MOMENT_LIVE && !settings_is_protected(id);
}

bool
settings_is_protected(enum setting id)
{
    return (table_row(id)->flags & F_GUARDED) != 0;
}

int
settings_find(struct bytes name)
{
    uint32_t i;

    for (i = 0; i < SETTING_COUNT; i++) {
        const char *alias = settings_alias((enum setting)i);
        const char *newer = table_newer_name((enum setting)i);

        if (bytes_is_nocase(name, settings_name((enum setting)i)) ||
            (alias != NULL && bytes_is_nocase(name, alias)) ||
            (newer != NULL && bytes_is_nocase(name, newer))) {
            return (int)i;
        }
    }
    return -1;
}

const char *
settings_suggest(struct bytes name)
{
    struct spelling spelling = spelling_of(name);

    for (uint32_t i = 0; i < SETTING_COUNT; i++) {
        const char *alias = settings_alias((enum setting)i);

        spelling_offer(&spelling, settings_name((enum setting)i));
        if (alias != NULL) spelling_offer(&spelling, alias);
    }
    return spelling.nearest;
}
