"""The modules of the commands in bench/.

    catalog      the comparisons of bench/figures, and what each one needs
    built        the names of the programs in a build
    table        figures, their spread and their goals
    manual       the tables of a page
    setup        the build and the length of a measurement; runs of `thole bench`
    processes, cluster, network    programs, nodes and links that end with the measurement
    network_namespace              a private loopback with Ethernet's MTU
    peers_programs                 builds thole, and finds the servers of other systems
    peers_table, peers_chart       the summary of bench/peers
    svg, curve_chart               what the charts share; latency over the rate
    bypass_rows, switch            the rows of bench/bypass, and their Open vSwitch
    python_loads                   the loads of bench/python_speed.py

Each other module measures one subject, and returns tables.
"""
