/** The client of thole, a durable replicated log. */
module thole {
    exports thole;
}
