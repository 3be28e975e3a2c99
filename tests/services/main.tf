# A bucket notifies a queue, and a rule sends to that queue through a topic. A function writes the queue's messages into
# a table. The test adds the provider, from the block in docs/migrate.md.

# The name under which the provider is installed. It is only looked up in the local folder.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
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
  tags          = { team = "shop" }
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

resource "aws_dynamodb_table" "seen" {
  name         = "seen"
  billing_mode = "PAY_PER_REQUEST"
  hash_key     = "id"
  attribute {
    name = "id"
    type = "S"
  }
}

data "aws_caller_identity" "me" {}

resource "aws_iam_role" "reader" {
  name = "reader"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "lambda.amazonaws.com" } }]
  })
}

resource "aws_lambda_function" "reader" {
  function_name = "reader"
  role          = aws_iam_role.reader.arn
  runtime       = "python3.14"
  handler       = "index.handler"
  filename      = "reader.zip"
  timeout       = 30
  environment {
    variables = { TABLE = aws_dynamodb_table.seen.name }
  }
}

resource "aws_lambda_event_source_mapping" "work" {
  event_source_arn = aws_sqs_queue.work.arn
  function_name    = aws_lambda_function.reader.arn
}

resource "aws_lambda_permission" "news" {
  function_name  = aws_lambda_function.reader.function_name
  action         = "lambda:InvokeFunction"
  principal      = "sns.amazonaws.com"
  source_arn     = aws_sns_topic.news.arn
  source_account = data.aws_caller_identity.me.account_id
}

resource "aws_sqs_queue" "orders" { name = "orders" }

resource "aws_pipes_pipe" "orders" {
  name     = "orders"
  role_arn = aws_iam_role.reader.arn
  source   = aws_sqs_queue.orders.arn
  target   = aws_sqs_queue.work.arn
}
