/*
 * ring_state.h - what a backup keeps of a ring besides its keys. Each function
 * answers the subcommand of KULA.BACKUP that it is named for.
 */
#ifndef NODE_SERVICES_BACKUP_RING_STATE_H
#define NODE_SERVICES_BACKUP_RING_STATE_H

struct cmd_call;

void ring_state_users(struct cmd_call *call);
void ring_state_rules(struct cmd_call *call);
void ring_state_settings(struct cmd_call *call);
void ring_state_user(struct cmd_call *call);
void ring_state_indexes(struct cmd_call *call);
void ring_state_libraries(struct cmd_call *call);

#endif
