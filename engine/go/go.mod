module thole

go 1.19
