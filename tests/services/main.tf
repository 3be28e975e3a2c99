# A bucket that tells a queue, and a rule that tells the same queue through a topic.
variable "endpoint" { type = string }

# The name under which the provider is installed. It is only looked up in the local folder.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

provider "aws" {
  region                      = "us-east-1"
  access_key                  = "zonemq"
  secret_key                  = "zonemq"
  s3_use_path_style           = true
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true

  endpoints {
    events    = var.endpoint
    s3        = var.endpoint
    s3control = var.endpoint
    sns       = var.endpoint
    sqs       = var.endpoint
    sts       = var.endpoint
  }
}

resource "aws_sqs_queue" "work" { name = "work" }

resource "aws_sns_topic" "news" { name = "news" }

resource "aws_sns_topic_subscription" "work" {
  topic_arn            = aws_sns_topic.news.arn
  protocol             = "sqs"
  endpoint             = aws_sqs_queue.work.arn
  raw_message_delivery = true
}

resource "aws_s3_bucket" "photos" {
  bucket        = "photos"
  force_destroy = true
}

resource "aws_s3_bucket_notification" "photos" {
  bucket = aws_s3_bucket.photos.id
  queue {
    queue_arn = aws_sqs_queue.work.arn
    events    = ["s3:ObjectCreated:*"]
  }
}

resource "aws_cloudwatch_event_rule" "orders" {
  name          = "orders"
  event_pattern = jsonencode({ source = ["shop"] })
}

resource "aws_cloudwatch_event_target" "news" {
  rule = aws_cloudwatch_event_rule.orders.name
  arn  = aws_sns_topic.news.arn
}
