package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"kafkarium/tests/clients/contract"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The topic and the config whose value marks a position in the metadata log.
const markerTopic, markerConfig = "answers-marker", "retention.ms"

// The APIs that change metadata which later requests of a case read.
var metadataWrites = []kmsg.Key{
	kmsg.CreateTopics, kmsg.CreatePartitions, kmsg.DeleteTopics, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials, kmsg.AlterPartitionAssignments,
}

// writesMetadata says whether `awaitMetadata` follows the request.
func writesMetadata(request kmsg.Request) bool {
	return slices.Contains(metadataWrites, kmsg.Key(request.Key()))
}

// createMarkerTopic creates the topic that `awaitMetadata` needs.
func (c *cluster) createMarkerTopic() {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.SetVersion(5)
	request.TimeoutMillis = 30_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = markerTopic, 1, 1
	request.Topics = append(request.Topics, topic)
	response, _ := c.ask(1, request)
	const topicAlreadyExists = 36
	if code := response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != 0 && code != topicAlreadyExists {
		panic(fmt.Sprintf("%s cannot be created: error %d", markerTopic, code))
	}
}

// awaitMetadata waits until every broker has applied all metadata that is committed now. The response to a change says only that the
// quorum has it. Brokers apply the metadata log in order, so a broker that has a later change has the earlier ones.
func (c *cluster) awaitMetadata() {
	marker := strconv.FormatInt(time.Now().UnixNano(), 10)
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.SetVersion(1)
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic,
		ResourceName: markerTopic,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: markerConfig, Value: &marker}},
	}}
	response, _ := c.ask(1, request)
	if code := response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode; code != 0 {
		panic(fmt.Sprintf("%s cannot be changed: error %d", markerTopic, code))
	}
	for broker := range c.addresses {
		must(contract.Eventually(fmt.Sprintf("broker %d has the metadata", broker), func() (bool, error) {
			return c.hasMarker(broker, marker), nil
		}))
	}
}

// hasMarker says whether a broker has applied the change that set the marker.
func (c *cluster) hasMarker(broker int32, marker string) bool {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.SetVersion(4)
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: markerTopic, ConfigNames: []string{markerConfig},
	}}
	response, _ := c.ask(broker, request)
	configs := response.(*kmsg.DescribeConfigsResponse).Resources[0].Configs
	return len(configs) == 1 && *configs[0].Value == marker
}
