// Goal: a stored proof never expires.
// Method: one proof of each format, as release 0.6.0 wrote them for the command "pay 1" and the reply "ok".
using System;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

public sealed class StoredProofTests
{
    private const string Signer =
        "01000000f081bb224e816a90b00202b79d8f46bef7fe473c952b64836c0016de5578c56ef2ba10a4e6624a9e9965cac3dfcda422"
        + "85cec56e6c18b2385298f367ea4116b2eb5a3038dbb32e5bcbc73370fdd89b0b5a3a2fa2bba3bfc7cdff003c415f1c08";

    private const string WithoutOutcome =
        "Q29yZUVuZ2luZSBwcm9vZjEKAhMAAQOBgJDQgZecAwIUcGF5IDECAAAAAAAAAAABycRS+xrjrIEBAGUBAQAAAPCBuyJOgWqQsAICt52P"
        + "Rr73/kc8lStkg2wAFt5VeMVu8roQpOZiSp6ZZcrD382kIoXOxW5sGLI4UpjzZ+pBFrLrWjA427MuW8vHM3D92JsLWjovorujv8fN/wA8"
        + "QV8cCAAAA4GAkNCBl5wDgIC4w/uEudEBKJvE33bFEvnJswqpY4RO2cCduuiECTGwR5LPZlwDgRwAAQagRgxti+nV0EoEGmmJHS4iPKH7"
        + "OqjfqnAJNEdqrv3DtTCKJuugH1HMen9Pldu+m8LxEwZiu56WWpOSC7+bfARg6vWEq9zd7wiiitK1Xa9bU33C6MZPuIuDda1Iifq9pV+L"
        + "hLlXUXgn5as+qxWcFuj7se7fBN91EZ/cXEeByYkFqQPx0oChzbSBLoxwwpZghDwIb4yucQW36ig6xC4AenwG";

    private const string WithOutcome =
        "Q29yZUVuZ2luZSBwcm9vZjIKAhMAAQOBgJDQgZecAwIUcGF5IDECAAAAAAAAAAABycRS+xrjrIEBAGUBAQAAAPCBuyJOgWqQsAICt52P"
        + "Rr73/kc8lStkg2wAFt5VeMVu8roQpOZiSp6ZZcrD382kIoXOxW5sGLI4UpjzZ+pBFrLrWjA427MuW8vHM3D92JsLWjovorujv8fN/wA8"
        + "QV8cCAAAA4GAkNCBl5wDgIC4w/uEudEBKJvE33bFEvnJswqpY4RO2cCduuiECTGwR5LPZlwDgRwAAQagRgxti+nV0EoEGmmJHS4iPKH7"
        + "OqjfqnAJNEdqrv3DtTCKJuugH1HMen9Pldu+m8LxEwZiu56WWpOSC7+bfARg6vWEq9zd7wiiitK1Xa9bU33C6MZPuIuDda1Iifq9pV+L"
        + "hLlXUXgn5as+qxWcFuj7se7fBN91EZ/cXEeByYkFqQPx0oChzbSBLoxwwpZghDwIb4yucQW36ig6xC4AenwGBgEAAAJvawGZvzrQA5t8"
        + "qTRuftGanApaAQqobdFYXkxlOevWlcvN3thQ7vD8VuF6hARLp8sP/lulaA0cStDO50YsTWcL/c4O";

    private const string Private =
        "Q29yZUVuZ2luZSBwcm9vZjMKAhEAAgOBgJDQgZecAxRwYXkgMQAAAAAAAAAAAcnEUvsa46yBAQBlAQEAAADwgbsiToFqkLACAredj0a+"
        + "9/5HPJUrZINsABbeVXjFbvK6EKTmYkqemWXKw9/NpCKFzsVubBiyOFKY82fqQRay61owONuzLlvLxzNw/dibC1o6L6K7o7/Hzf8APEFf"
        + "HAgAAAOBgJDQgZecA4CAuMP7hLnRASibxN92xRL5ybMKqWOETtnAnbrohAkxsEeSz2ZcA4EcAAEGoEYMbYvp1dBKBBppiR0uIjyh+zqo"
        + "36pwCTRHaq79w7UwiibroB9RzHp/T5XbvpvC8RMGYruellqTkgu/m3wEYOr1hKvc3e8IoorStV2vW1N9wujGT7iLg3WtSIn6vaVfi4S5"
        + "V1F4J+WrPqsVnBbo+7Hu3wTfdRGf3FxHgcmJBakD8dKAoc20gS6McMKWYIQ8CG+MrnEFt+ooOsQuAHp8BgYBAAACb2sBic7zDx8sM7TY"
        + "nVNaIjEuIA7jBVDrZmDwZkAFyEFqoTT90BV22dA+J3Rie/JT47rBracnZP4htqeltCgSQYEFBg==";

    [Theory]
    [InlineData(1, WithoutOutcome)]
    [InlineData(2, WithOutcome)]
    [InlineData(3, Private)]
    public void Every_released_format_verifies_and_only_an_outcome_shows_an_effect(int format, string stored)
    {
        Assert.True(MemberKey.TryParse(Signer, out MemberKey? signer));
        TrustedKeys keys = Ed25519Keys.Trust([signer]);
        CommitProof proof = CommitProof.Parse(Convert.FromBase64String(stored));

        Assert.True(proof.TryVerifyInclusion(keys, out VerifiedCommit? commit, out string? error), error);
        Assert.Equal("pay 1"u8.ToArray(), commit.Command.ToArray());
        Assert.Equal(format > 1, proof.TryVerify(keys, commit.Cluster, commit.Group, out _, out _));
        Assert.True(proof.TryVerifyInclusion(keys, commit.Cluster, commit.Group, out _, out _));
        Assert.False(proof.TryVerify(keys, commit.Cluster, commit.Group + 1, out _, out _));
        Assert.False(proof.TryVerifyInclusion(keys, new(4, 2), commit.Group, out VerifiedCommit? foreign, out _));
        Assert.Null(foreign);
        Assert.Equal(
            format > 1, proof.TryVerifyReply(keys, commit.Cluster, commit.Group, "pay 1"u8, "ok"u8, out _, out _));
    }
}
