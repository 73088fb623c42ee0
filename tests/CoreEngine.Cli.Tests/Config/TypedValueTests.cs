using System;
using System.CommandLine;
using System.IO;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Settings;
using Xunit;

namespace CoreEngine.Cli.Tests.Config;

/// <summary>Goal: a value means what its writer intended, or its refusal shows the cause and no secret.</summary>
public sealed class TypedValueTests : IDisposable
{
    private readonly ScratchDirectory _files = new();

    public void Dispose() => _files.Dispose();

    [Theory]
    [InlineData("127.000.000.010:1", "leading zero")]
    [InlineData("192.168.001.009:1", "leading zero")]
    [InlineData("10.1.2:1", "four numbers")]
    [InlineData("0x7f.0.0.1:1", "is '0x7f.0.0.1:1'")]
    [InlineData("node1:70000", "port from 1")]
    [InlineData("::1:7101", "brackets")]
    [InlineData("node1\u200B:1", @"'node1\u200b:1', which has a space or a hidden character")]
    [InlineData("redis://:hunter2@node1:1", "'...@node1:1', which is a URL")]
    [InlineData("node1:1,password=hunter2", "'node1:1,password=...', which is a list")]
    public void An_unclear_address_is_refused_with_its_cause(string text, string cause)
    {
        Assert.Null(AddressText.ParseRemote(text));
        Assert.Contains(cause, AddressText.Explain(text, ""), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("1.5", 1500)]
    [InlineData("2m", 120_000)]
    [InlineData("1,5", null)]
    [InlineData("NaN", null)]
    public void A_bare_duration_has_the_unit_of_its_option(string text, int? milliseconds) =>
        Assert.Equal(milliseconds, (int?)DurationText.Parse(text, "s")?.TotalMilliseconds);

    [Theory]
    [InlineData("~/data", "only a shell")]
    [InlineData("$HOME/data", "variable")]
    [InlineData("%APPDATA%/data", "variable")]
    [InlineData("%h/data", "variable")]
    [InlineData("data-%i", "variable")]
    [InlineData("data-{ID}", "placeholder")]
    [InlineData("data ", "space")]
    [InlineData("'data'", "quotation marks")]
    [InlineData("data\temp", "hidden character")]
    [InlineData(@".\data", "Windows")]
    [InlineData("s3://bucket", "URL")]
    public void An_unclear_path_is_refused_unless_it_already_exists(string text, string cause)
    {
        string? error = null;
        string literal = PathText.Resolve(text, _files.Path, it => error = it);
        Assert.Contains(cause, error, StringComparison.Ordinal);

        Directory.CreateDirectory(literal);

        Assert.Equal(Path.GetFullPath(text, _files.Path), PathText.Resolve(text, _files.Path, Assert.Fail));
    }

    [Fact]
    public void Comments_are_not_secrets()
    {
        string text = "#\r\n# operators\r\n################\r\n// old\r\n; new\r\n\r\n  a#b c \r\n//Zm9vYg";
        File.WriteAllText(_files.Sub("file"), text, Encoding.Unicode);

        Assert.Equal(["a#b c", "//Zm9vYg"], SecretFile.ReadPasswords(_files.Sub("file")));
    }

    [Theory]
    [InlineData("other\n#hunter2", "line 2: begins with #")]
    [InlineData(";hunter2", "line 1: begins with ;")]
    [InlineData("//hunter2", "line 1: begins with //")]
    [InlineData("//hunter2 old", "line 1: begins with //")]
    [InlineData("hunter2 #rotated in May", "with a comment")]
    [InlineData("hunter2\t//old", "with a comment")]
    [InlineData("hunter2 ; old", "with a comment")]
    [InlineData("hunter2 # operators", "line 1: could be a password with a comment")]
    [InlineData("hunter2\u00E4", "save the file as UTF-8")]
    [InlineData("# hunter2", "contains no password")]
    public void An_unclear_line_is_refused_and_not_shown(string text, string cause)
    {
        File.WriteAllText(_files.Sub("file"), text, Encoding.Latin1);

        string error = Assert.Throws<IOException>(() => SecretFile.ReadPasswords(_files.Sub("file"))).Message;

        Assert.Contains(cause, error, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_decimal_comma_is_not_a_thousands_separator()
    {
        var command = new Command("bench") { Syntax.Option<double>("--seconds", 5, "") };

        Assert.Contains("is '1,5'", command.Parse(["--seconds", "1,5"]).Errors[0].Message, StringComparison.Ordinal);
        Assert.Equal(1.5, command.Parse(["--seconds", "1.5"]).GetValue<double>("--seconds"));
    }

    [Theory]
    [InlineData("format", "~/data")]
    [InlineData("certificates", "--cluster=shop", "--out=~/data")]
    [InlineData("keys", "add", "--replica=1", "--dir=~/data")]
    public async Task A_command_does_not_create_a_directory_named_tilde(params string[] arguments)
    {
        ChildResult result =
            await ChildProcess.RunAsync(ToolProcess.Command(arguments), options: new() { Directory = _files.Path });

        Assert.Contains("is '~/data', which begins with ~", result.Errors, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(_files.Path));
    }
}
