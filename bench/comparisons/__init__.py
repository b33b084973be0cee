"""The measurements of bench/figures.

    catalog      the list of comparisons, and what each one needs
    built        the names of the programs in a build
    table        figures, their spread and their goals
    manual       the tables of a page
    setup        the build and the length of a measurement; runs of `thole bench`
    processes, cluster, network    programs, nodes and links that end with the measurement

Each other module measures one subject, and returns tables.
"""
