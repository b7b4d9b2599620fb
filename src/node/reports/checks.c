#include "node/reports/checks.h"

#include "node/reports/exposure.h"
#include "node/reports/moved_node.h"
#include "node/reports/outdated_log.h"
#include "node/reports/uneven_weight.h"
#include "node/services/settings/access.h"

void
checks_run(struct worker *worker, const struct diagnosis_sink *sink)
{
    exposure_check(worker, sink);
    access_check(worker, sink);
    moved_node_check(worker, sink);
    uneven_weight_check(worker, sink);
    outdated_log_tick(worker);
}
