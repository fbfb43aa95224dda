"""Results of a user's operator and retraining method that must not be silently wrong."""

import pytest
import torch
from torch.nn.functional import avg_pool2d

from bandits import trial
from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.inverse.controls import measured_image
from bandits.neural.methods.diffusion.inverse.restoration import build_operator
from bandits.neural.methods.diffusion.restorers import register_operator
from bandits.neural.methods.language.encoders import small_transformer
from bandits.neural.methods.peft.retrainers import register_retrainer
from bandits.neural.noise import Noise


@pytest.mark.parametrize("shape", [(3, 4, 6), (3, 32, 48)], ids=["matrix", "autograd"])
def test_measurement_of_own_blur_is_the_blurred_image_and_of_own_pooling_the_enlarged_one(shape):
    @register_operator
    def own_blur(images):
        return avg_pool2d(images, 3, 1, 1)

    @register_operator
    def own_pooling(images):
        return avg_pool2d(images, 2)

    noise = Noise(0, [0, 1], torch.device("cpu"), torch.float32)
    x = noise.normal(*shape)
    blur, pooling = (build_operator(name, shape, noise) for name in ("own_blur", "own_pooling"))

    torch.testing.assert_close(measured_image(blur, blur.A(x)), own_blur(x))
    enlarged = own_pooling(x).repeat_interleave(2, 2).repeat_interleave(2, 3)
    torch.testing.assert_close(measured_image(pooling, pooling.A(x)), enlarged)


def test_retrainer_that_leaves_its_adapter_in_the_base_is_told_to_merge():
    peft = pytest.importorskip("peft")

    @register_retrainer
    def adapted(transformer, users, *, merges):
        model = peft.get_peft_model(transformer, peft.LoraConfig(target_modules=["query"]))
        return model.merge_and_unload() if merges else transformer

    def retrain(merges):
        instance = trial("meta_lora_text", method="adapted", options={"merges": merges}).build()
        return instance._retrain(small_transformer(10, 8), None, 0.01)

    assert not any("lora" in name for name in retrain(merges=True).state_dict())
    with pytest.raises(BadParameter, match=r"adapted has left an adapter.*merge_and_unload"):
        retrain(merges=False)
