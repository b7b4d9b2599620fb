#include "node/messages/debts_file.h"

#include "node/services/service/host.h"
#include "redis/pubsub/hub.h"

void
debts_file_save(struct hub *hub, const struct node_effects *effects)
{
    struct hub_debts_file file;

    if (!hub_begin_saving_debts(hub, &file)) return;
    /* As with the ceiling, a failure is logged and clients are still served. */
    (void)effects->save(effects->self, NODE_FILE_DEBTS,
                        bytes_of(&file, sizeof(file)));
    hub_end_saving_debts(hub);
}

void
debts_file_close(struct hub *hub, const struct node_effects *effects)
{
    hub_settle_debts(hub);
    debts_file_save(hub, effects);
}
