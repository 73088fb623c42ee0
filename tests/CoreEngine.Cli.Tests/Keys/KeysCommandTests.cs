using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using CoreEngine.Cli.Keys;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;
using Xunit;

namespace CoreEngine.Cli.Tests.Keys;

public sealed class KeysCommandTests : IDisposable
{
    private static readonly Command Tool = KeysCommand.Create();

    private readonly ScratchDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Members_create_a_threshold_key_without_sharing_a_secret()
    {
        uint[] ids = [1, 2, 5, 9];
        Array.ForEach(ids, id => Run($"{id}", "add", "--replica", $"{id}"));
        string members = string.Concat(ids.Select(id => File.ReadAllText(_directory.Sub($"{id}/replica-{id}.pub"))));
        Array.ForEach(ids, id => File.WriteAllText(_directory.Sub($"{id}/members.pem"), members));
        for (int pass = 0; pass < 3; pass++)
        {
            Array.ForEach(ids, id => Run($"{id}", "dkg", "--replica", $"{id}", "--exchange", _directory.Sub("mail")));
        }

        GroupKeys[] keys = [.. ids.Select(id => KeyFiles.Load(_directory.Sub($"{id}"), id))];
        VerifyingKey shared = Assert.Single(keys.SelectMany(own => own.Trusted.ThresholdKeys).Distinct());
        Assert.All(keys, own => Assert.Equal(shared, own.ShareFor(own.Trusted.CreateRing(default))!.GroupKey));
        Assert.Empty(Directory.GetFiles(_directory.Path, "*.dkg", SearchOption.AllDirectories));
    }

    [Fact]
    public void A_second_deal_replaces_the_shares_and_keeps_the_old_public_key()
    {
        Run("keys");
        Run("keys", "deal");
        GroupKeys keys = KeyFiles.Load(_directory.Sub("keys"), 4);
        Assert.Equal(keys.Trusted.ThresholdKeys[1], keys.ShareFor(keys.Trusted.CreateRing(default))!.GroupKey);
    }

    [Theory]
    [InlineData("is not empty")]
    [InlineData("1 to 64", "--replicas", "65")]
    [InlineData("start at 1", "add", "--replica", "0")]
    [InlineData("no such file", "add", "--replica", "5", "--import", "absent.pem")]
    [InlineData("replica-5.key", "dkg", "--replica", "5", "--exchange", "unused")]
    public void Bad_input_is_explained_and_changes_nothing(string reason, params string[] arguments)
    {
        Run("keys");
        string[] before = Contents();
        Assert.Matches(reason, Assert.Throws<BadInputException>(() => Run("keys", arguments)).Message);
        Assert.Equal(before, Contents());

        string[] Contents() => [.. Directory.GetFiles(_directory.Sub("keys")).Select(File.ReadAllText)];
    }

    private void Run(string folder, params string[] arguments) => Assert.Equal(
        ExitCode.Ok,
        Tool.Parse([.. arguments, "--dir", _directory.Sub(folder)])
            .Invoke(new InvocationConfiguration { EnableDefaultExceptionHandler = false }));
}
