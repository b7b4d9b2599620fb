#include "node/reports/checks.h"

void
checks_run(struct worker *worker, const struct diagnosis_sink *sink)
{
    (void)worker;
    (void)sink;
}
