/*
 * derived.h - defaults that change while the server runs.
 */
#ifndef CONFIG_DERIVED_H
#define CONFIG_DERIVED_H

#include "config/settings.h"

/* Return true if the setting's default depends on the ring. */
bool settings_can_derive(enum setting id);
/* Return true if the setting is unset, and its default depends on the ring. Its
 * value then differs in meaning from the same value when set. */
bool settings_is_derived(const struct settings *settings, enum setting id);
/* Give such a number its value, unless it is set. CONFIG GET shows the value,
 * and CONFIG REWRITE omits it. A concurrent CONFIG SET wins. */
void settings_derive(struct settings *settings, enum setting id,
                     int64_t number);
/* Make such a setting unset again. It keeps its value until it is derived. */
void settings_unset(struct settings *settings, enum setting id);
/* Return true if the command line replaced a value that a file had set, other
 * than the default. */
bool settings_is_overridden(const struct settings *settings, enum setting id);
/* Return availability-zone, or else the rack. The caller frees it. */
char *settings_zone(const struct settings *settings);

#endif
