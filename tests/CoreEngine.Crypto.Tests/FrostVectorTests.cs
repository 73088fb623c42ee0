using System.Linq;
using System.Text.Json.Nodes;
using CoreEngine.Crypto.Frost;
using Xunit;

namespace CoreEngine.Crypto.Tests;

public class FrostVectorTests
{
    [VectorTheory]
    [InlineData("frost-ed25519-vectors.json")]
    [InlineData("frost-ed25519-vectors-2.json")]
    [InlineData("frost-ed25519-big-identifier-vectors.json")]
    public void Bft_F01_Signing_vectors_reproduce(string file)
    {
        JsonNode root = Vectors.Load(file);
        JsonNode inputs = root["inputs"]!;
        Scalar[] polynomial =
        [
            inputs["group_secret_key"].ToScalar(),
            .. inputs["share_polynomial_coefficients"]!.AsArray().Select(Vectors.ToScalar),
        ];
        Assert.All(
            inputs["participant_shares"]!.AsArray(),
            one => Assert.Equal(one!["participant_share"].Hex(), Secret(one).ToArray()));

        JsonArray first = root["round_one_outputs"]!["outputs"]!.AsArray();
        Nonce[] nonces = [.. first.Select(one => new Nonce(Id(one), Secret(one), Pair(one!, "randomness")))];
        Assert.Equal(first.Select(one => Pair(one!, "commitment")), nonces.Select(one => one.Commitment.ToArray()));

        var package = new SigningPackage(
            Point.Of(polynomial[0]), [.. nonces.Select(nonce => nonce.Commitment)], inputs["message"].Hex());
        Scalar[] shares = [.. nonces.Zip(first, (nonce, one) => package.Sign(nonce, Secret(one)))];
        Assert.Equal(
            root["round_two_outputs"]!["outputs"]!.AsArray().Select(one => one!["sig_share"].Hex()),
            shares.Select(share => share.ToArray()));
        Assert.Equal(root["final_output"]!["sig"].Hex(), package.Aggregate(shares));

        Scalar Secret(JsonNode? one) => Polynomial.Evaluate(polynomial, Id(one));

        static byte[] Pair(JsonNode one, string name) =>
            [.. one[$"hiding_nonce_{name}"].Hex(), .. one[$"binding_nonce_{name}"].Hex()];
    }

    [VectorTheory]
    [InlineData("frost-ed25519-dkg-vectors.json")]
    public void Bft_F01_Key_generation_vectors_reproduce(string file)
    {
        JsonNode inputs = Vectors.Load(file)["inputs"]!;
        JsonNode[] members = [inputs["1"]!, inputs["2"]!, inputs["3"]!];
        Point[] sum = members.Select(Secrets).Select(Polynomial.Commit).Aggregate(Polynomial.Add);
        Assert.Equal(inputs["verifying_key"].Hex(), sum[0].ToArray());
        foreach (JsonNode member in members)
        {
            Point[] points = Polynomial.Commit(Secrets(member));
            Assert.Equal(member["vss_commitments"]!.AsArray().Select(Vectors.Hex), points.Select(p => p.ToArray()));
            Assert.True(Polynomial.IsProof(Id(member), points[0], member["proof_of_knowledge"].Hex()));
            Assert.False(Polynomial.IsProof(Id(member) + 1, points[0], member["proof_of_knowledge"].Hex()));
            Scalar share = members.Select(m => Polynomial.Evaluate(Secrets(m), Id(member))).Aggregate((a, b) => a + b);
            Assert.Equal(member["signing_share"].Hex(), share.ToArray());
            Assert.Equal(member["verifying_share"].Hex(), Polynomial.Evaluate(sum, Id(member)).ToArray());
        }

        static Scalar[] Secrets(JsonNode one) => [one["signing_key"].ToScalar(), one["coefficient"].ToScalar()];
    }

    private static uint Id(JsonNode? one) => (uint)one!["identifier"]!;
}
