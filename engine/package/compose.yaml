# Three nodes with keys on one machine. docs/operating/containers.md has the steps.
name: thole

x-node: &node
  image: thole
  pull_policy: never
  restart: unless-stopped
  # Frames use UDP. The other nodes also connect over TCP, to notice a crash at once.
  expose: ["7001/udp", "7001/tcp"]
  read_only: true
  cap_drop: [ALL]
  # The default profile denies io_uring.
  security_opt: ["seccomp=unconfined", "no-new-privileges:true"]
  depends_on:
    keys: {condition: service_completed_successfully}

services:
  # Makes the nodes' key once. The volume keeps it.
  keys:
    image: thole
    pull_policy: never
    entrypoint: [sh, -c]
    command:
      - cd /etc/thole/keys && { test -s cluster.keys || thole key new nodes node -o cluster.keys; }
    read_only: true
    cap_drop: [ALL]
    volumes:
      - keys:/etc/thole/keys

  node1:
    <<: *node
    command: [start, --node, "1"]
    healthcheck:
      test: [CMD, thole, net, stat, --group, "0", --node, "1"]
    volumes:
      - ./compose.ini:/etc/thole/cluster.ini:ro
      - keys:/etc/thole/keys:ro
      - log1:/var/lib/thole

  node2:
    <<: *node
    command: [start, --node, "2"]
    healthcheck:
      test: [CMD, thole, net, stat, --group, "0", --node, "2"]
    volumes:
      - ./compose.ini:/etc/thole/cluster.ini:ro
      - keys:/etc/thole/keys:ro
      - log2:/var/lib/thole

  node3:
    <<: *node
    command: [start, --node, "3"]
    healthcheck:
      test: [CMD, thole, net, stat, --group, "0", --node, "3"]
    volumes:
      - ./compose.ini:/etc/thole/cluster.ini:ro
      - keys:/etc/thole/keys:ro
      - log3:/var/lib/thole

  # Runs commands. Unlike the nodes, it can change the key file.
  client:
    image: thole
    pull_policy: never
    profiles: [client]
    read_only: true
    cap_drop: [ALL]
    volumes:
      - ./compose.ini:/etc/thole/cluster.ini:ro
      - keys:/etc/thole/keys

volumes:
  keys:
  log1:
  log2:
  log3:
