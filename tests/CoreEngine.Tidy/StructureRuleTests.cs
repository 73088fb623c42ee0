using System.Linq;
using Xunit;

namespace CoreEngine.Tidy;

// Each rule gets a small tree that it must flag and a similar one that it must accept.
public class StructureRuleTests
{
    [Theory]
    [InlineData("using CoreEngine.Protocol.Raft;")]
    [InlineData("using Core = CoreEngine.Protocol.Raft.RaftCore;")]
    [InlineData("class C { int F() => Protocol.Raft.Election.Count; }")]
    public void Raft_is_flagged_outside_its_folder(string text)
    {
        Assert.Single(FolderRules.RaftIsolation(new SourceFile("src/CoreEngine/Loop/C.cs", text)));
        Assert.Single(FolderRules.RaftIsolation(new SourceFile("src/CoreEngine/C.cs", text)));
        Assert.Empty(FolderRules.RaftIsolation(new SourceFile("src/CoreEngine/Raft/C.cs", text)));
        Assert.Empty(FolderRules.RaftIsolation(new SourceFile("src/CoreEngine/Loop/C.cs", $"// {text}")));
    }

    [Theory]
    [InlineData("using P.A;")]
    [InlineData("using P.A.Nested;")]
    [InlineData("class Z { int F() => A.X.Count; }")]
    public void A_cycle_through_three_folders_is_flagged(string text)
    {
        SourceFile[] chain = [new("src/P/A/X.cs", "using P.B;"), new("src/P/B/Y.cs", "using P.C;")];
        Assert.Equal("A, B, C", Assert.Single(FolderRules.Cycles([.. chain, new("src/P/C/Z.cs", text)])).Member);
        Assert.Empty(FolderRules.Cycles([.. chain, new("src/P/D/Z.cs", text)]));
    }

    [Fact]
    public void The_parts_of_a_type_count_together_without_comments()
    {
        Assert.Empty(SizeRules.TypeLength([Part("P", 250), Part("P", 250), Part("Q", 250)]));
        Assert.Single(SizeRules.TypeLength([Part("P", 250), Part("P", 251)]));
    }

    private static SourceFile Part(string project, int lines) => new(
        $"src/{project}/C.cs",
        $"partial class C {{\n{string.Concat(Enumerable.Repeat("// A.\nint _a;\n", lines - 2))}}}\n");
}
