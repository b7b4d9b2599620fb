/*
 * scripts.h - the shell programs of this folder, as strings.
 *
 * They are files, so that shellcheck reads them. The build embeds each NAME.sh
 * as script_NAME, without its comment lines.
 */
#ifndef CTL_SETUP_SCRIPTS_H
#define CTL_SETUP_SCRIPTS_H

extern const char script_remote[], script_deploy_host[];

#endif
