/*
 * prometheus.h - write metric_table in Prometheus's text format or in
 * OpenMetrics.
 */
#ifndef ADMIN_PROMETHEUS_H
#define ADMIN_PROMETHEUS_H

#include "admin/document.h"
#include "base/buf.h"

/* `reports` comes from document_reports(), and is modified. */
void prometheus_write(json_t *reports, bool is_openmetrics, struct buf *out);

#endif
