/* package.h: all that `thole init` knows of the Debian package and its services (engine/package/).
 *
 * The services read /etc/thole/cluster.ini. The package puts a sample there, whose keys have names
 * of their own. Must not write files.
 */
#ifndef ENGINE_TOOLS_INIT_PACKAGE_H
#define ENGINE_TOOLS_INIT_PACKAGE_H

#include "engine/config/config.h"
#include "engine/tools/init/files.h"

#define PACKAGE_FOLDER "/etc/thole"
#define PACKAGE_CONFIG PACKAGE_FOLDER "/cluster.ini"
#define PACKAGE_DATA   "/var/lib/thole"

/* Whether `path` is the configuration of the services, and their group exists. */
bool package_has_place(const char *path);

/* The key files that the services need there, for the sample or for a real cluster. */
struct files package_files(bool is_sample);

/* Wait until no other `thole init` works in that place. The lock lasts as long as the process.
 * Returns 0, or -errno with the fault set. */
MUST_USE int package_lock(struct fault *fault);

/* Check that the place has the sample, and that nothing depends on it or on its keys. Returns 0, or
 * -errno with the reason as the fault's text. */
MUST_USE int package_check_unused(struct fault *fault);

/* Check likewise that the place has no key file at all. */
MUST_USE int package_check_without_keys(struct fault *fault);

/* Warn if the service of a node may not write this folder. */
void package_warn_about_data(const char *data);

/* Print the commands that prepare a machine, each as an indented line. */
void package_print_receiving(void);
void package_print_data_folder(const char *folder);
void package_print_start(const struct config_node *node);

#endif
