/* read_check.c: a running node reads no page that it has trimmed.
 *
 * The ring's next generation may overwrite such a page at any time.
 */
#include "tests/sim/sim.h"

#include "engine/replica/shared/shared.h"

void read_check_begun(const struct sim_disk *disk, const struct disk_io *io)
{
    const struct sim_node *node = &disk->sim->nodes[disk->node];
    const struct sim_page *page = &disk->pages[io->offset / PAGE_BYTES];
    /* A damaged page may have any mark. */
    if (disk != &node->disk || node->state != SIM_UP || node->damaged || node->rotted ||
        !page->valid) {
        return;
    }
    const uint64_t start = node->replica->context.start.position;
    if (page->mark_position < start) {
        sim_violation(disk->sim, "node %u reads position %lu, and its log begins at %lu",
                      disk->node + 1, page->mark_position, start);
    }
}
