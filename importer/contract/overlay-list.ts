/**
 * The limits of a list of overlays, and how the controller hands one to the worker.
 */

/** With one overlay for each daily incremental backup, this covers more than three months. */
export const MAX_OVERLAYS = 100;

/** The longest value of the overlays annotation, in bytes. */
export const MAX_OVERLAY_LIST_LENGTH = 16 * 1024;

/**
 * Appended to the source kind in IMPORTER_SOURCE. An older worker that does not know overlays then fails on an unknown
 * source, instead of importing the base alone.
 */
export const OVERLAYS_SUFFIX = "+overlays";
