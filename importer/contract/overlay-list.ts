/**
 * The limits of a list of overlays.
 */

/** With one overlay for each daily incremental backup, this covers more than three months. */
export const MAX_OVERLAYS = 100;

/** The longest value of the overlays annotation, in bytes. */
export const MAX_OVERLAY_LIST_LENGTH = 16 * 1024;
