module thole.example/thole

go 1.19
