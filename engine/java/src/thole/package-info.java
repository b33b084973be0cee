/**
 * Appends records to a replicated log, and reads them. Begin with {@link thole.Client}.
 *
 * <p>The package calls the C library libthole through libthole-jni. It looks for that in
 * {@code java.library.path}, and then in the folder into which its build installs it.
 *
 * <p>No argument may be null. Offsets, counts and sizes must not be negative.
 */
package thole;
