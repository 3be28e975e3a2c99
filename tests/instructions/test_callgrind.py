"""Instructions are counted once, for the layer that caused them."""

from callgrind import by_layer

PROFILE = """
fn=zonemq_sqs::decode
12 30
cfn=memcpy
calls=1 7
12 300
13 4
fn=zonemq_wal::write
cfn=memcpy
calls=9 7
5 100
fn=memcpy
7 400
fn=tokio::runtime::park
1 2
"""


def test_instructions_of_a_shared_function_count_for_the_layers_of_its_callers():
    layers = by_layer(PROFILE.splitlines())
    counted = {layer: count for layer, count in layers.items() if count}
    assert counted == {"SQS": 334, "log": 100, "other": 2}
