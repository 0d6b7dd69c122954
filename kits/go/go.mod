module github.com/kafkarium/kafkarium/kits/go

go 1.27.0
