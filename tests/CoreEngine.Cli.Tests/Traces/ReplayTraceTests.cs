using System;
using System.IO;
using System.Text;
using CoreEngine.Cli.Commands;
using CoreEngine.Cli.Traces;
using Xunit;

namespace CoreEngine.Cli.Tests.Traces;

public sealed class ReplayTraceTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [TraceTheory]
    [InlineData("automerge-paper", 1)]
    [InlineData("friendsforever", 1)]
    [InlineData("fuguemax-500", 500)]
    public void A_public_trace_ends_with_the_recorded_text(string name, int count)
    {
        string path = Path.Combine(TraceTheoryAttribute.Folder!, "editing-traces", $"{name}.json.gz");
        EditingTrace[] traces = [.. TraceFile.Read(File.ReadAllBytes(path))];
        Assert.Equal(count, traces.Length);
        Assert.All(traces, static trace =>
        {
            byte[] saved = TraceReplay.Run(trace).Save();
            Assert.Equal(trace.End, SharedText.Load(saved, 0).ToString());
            Assert.InRange(saved.Length, 1, 110_000);
        });
    }

    [Theory]
    [InlineData("a😀c", ExitCode.Ok, "correct")]
    [InlineData("a😀b", ExitCode.Fault, "at offset 3, expected \"b\", got \"c\"")]
    public void The_exit_code_tells_whether_the_text_is_right(string end, int code, string said)
    {
        foreach (Encoding encoding in new[] { Encoding.UTF8, Encoding.Unicode })
        {
            string json = $$"""{"startContent":"a😀b","endContent":"{{end}}","txns":[{"patches":[[2,1,"c"]]}]}""";
            File.WriteAllText(_file, json, encoding);
            using var output = new StringWriter();
            Assert.Equal(code, ReplayTraceCommand.Run(_file, output));
            Assert.Contains(said, output.ToString(), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("", "invalid JSON")]
    [InlineData("[]", "list of traces is empty")]
    [InlineData("{'txns':[]}", "\"endContent\"")]
    [InlineData("{'endContent':'\\ud83d','txns':[]}", "invalid Unicode")]
    [InlineData("{'endContent':'','txns':[{'patches':[[0,0]]}]}", "$.txns[0].patches")]
    [InlineData("{'endContent':'','txns':[{'patches':[[-1,0,'']]}]}", "whole numbers")]
    [InlineData("{'endContent':'','txns':[{'patches':[[0,3,'']]}]}", "txns[0]: Offset 3 is outside")]
    [InlineData("{'endContent':'','txns':[{'agent':0,'parents':[0],'patches':[]}]}", "does not come earlier")]
    public void A_bad_file_is_refused_with_the_cause(string json, string cause)
    {
        File.WriteAllText(_file, json.Replace('\'', '"'));
        BadInputException error =
            Assert.Throws<BadInputException>(() => ReplayTraceCommand.Run(_file, TextWriter.Null));
        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
    }
}

public sealed class TraceTheoryAttribute : TheoryAttribute
{
    public TraceTheoryAttribute() =>
        Skip = string.IsNullOrEmpty(Folder) ? "COREENGINE_DATA does not name the editing traces" : null;

    internal static string? Folder => Environment.GetEnvironmentVariable("COREENGINE_DATA");
}
