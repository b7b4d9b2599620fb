/*
 * status_settings.h - find settings that probably differ by accident.
 */
#ifndef CTL_STATUS_STATUS_SETTINGS_H
#define CTL_STATUS_STATUS_SETTINGS_H

#include "ctl/gather.h"

/* Ask the nodes that have answered, and append a sentence that names those
 * settings. Append nothing if they agree, or if CONFIG GET is refused. */
void status_settings_check(const struct gather *gather, const struct ctl *ctl,
                           struct buf *warning);

#endif
