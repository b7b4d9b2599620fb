/* report_info.h - the ring's lines of INFO. */
#ifndef NODE_REPORTS_REPORT_INFO_H
#define NODE_REPORTS_REPORT_INFO_H

#include "node/reports/report_data.h"

/* Append them to the call's scratch buffer. Call after report_count_shares. */
void report_info(struct report *report);

#endif
