/*
 * status_dc.h - the data centres in `kula-ctl status`.
 *
 * Each node reports its own lag to each data centre. The largest is shown.
 */
#ifndef CTL_STATUS_STATUS_DC_H
#define CTL_STATUS_STATUS_DC_H

#include "ctl/gather.h"
#include "ctl/json.h"

bool status_dc_has_several(const struct gather *gather);
/* Append the scope, the home and a table. Nothing if there is one data centre.
 */
void status_dc_write_text(const struct gather *gather, bool has_color,
                          struct buf *out);
void status_dc_write_json(const struct gather *gather, struct json *json);

#endif
