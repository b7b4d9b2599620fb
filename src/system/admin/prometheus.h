/*
 * prometheus.h - write metric_table in Prometheus's text format or in
 * OpenMetrics.
 */
#ifndef SYSTEM_ADMIN_PROMETHEUS_H
#define SYSTEM_ADMIN_PROMETHEUS_H

#include "base/buf.h"
#include "system/admin/document.h"

/* `reports` comes from document_reports(), and is modified. */
void prometheus_write(json_t *reports, bool is_openmetrics, struct buf *out);

#endif
