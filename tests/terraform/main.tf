# The same resources in two regions. The test adds the providers, from the block in docs/migrate.md.

variable "changed" {
  type = bool
}

module "first" {
  source  = "./shop"
  changed = var.changed
}

module "second" {
  source    = "./shop"
  changed   = var.changed
  providers = { aws = aws.second }
}

output "shops" {
  value = [module.first, module.second]
}
