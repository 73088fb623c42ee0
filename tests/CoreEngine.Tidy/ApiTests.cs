using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using Mono.Cecil;
using Xunit;

namespace CoreEngine.Tidy;

/// <summary>Checks the packages' public types against the manual.</summary>
public class ApiTests
{
    private static readonly string Generator = string.Join('\n', Repository.CSharp
        .Where(file => file.Path.StartsWith("src/CoreEngine.Analyzers/Generation/", StringComparison.Ordinal))
        .SelectMany(file => file.Lines));

    [Fact]
    public void A_user_page_names_or_leads_to_every_public_type()
    {
        string[] unneeded = Unneeded(Repository.Pages.Where(ApiRules.IsUserPage).Select(Repository.Read), Generator);
        Assert.True(
            unneeded.Length == 0,
            $"Make these types internal, or show their use on a user page:\n{string.Join('\n', unneeded)}");
    }

    [Theory]
    [InlineData("Call `Engine.OpenAsync`.", "CoreEngine.Engine")]
    [InlineData("```csharp\nEngine engine;\n```", "CoreEngine.GroupStatus")]
    [InlineData("`[NotStored]`", "CoreEngine.NotStoredAttribute")]
    [InlineData("`AllowClients()`", "CoreEngine.Clients.ClientExtensions")]
    public void Code_on_a_page_justifies_a_type_and_its_signatures(string page, string type)
    {
        Assert.DoesNotContain(type, Unneeded([page], string.Empty));
        Assert.Contains(type, Unneeded([page.Replace('`', ' ')], string.Empty));
        Assert.Contains("CoreEngine.Crypto.KeyFiles", Unneeded([page], string.Empty));
    }

    [Fact]
    public void The_generator_justifies_only_marked_types()
    {
        const string Model = "CoreEngine.Generated.ReplicatedModel";
        Assert.Contains(Model, Unneeded(["`ReplicatedClass`, `ReplicatedModel`"], string.Empty));
        Assert.DoesNotContain(Model, Unneeded([], "ReplicatedModel"));
        Assert.Contains("CoreEngine.Crypto.KeyFiles", Unneeded([], "KeyFiles"));
    }

    [Theory]
    [InlineData("docs/reference/api.md")]
    [InlineData("docs/internals/raft.md")]
    [InlineData("docs/contributing.md")]
    [InlineData("CHANGELOG.md")]
    public void Lists_and_pages_for_contributors_justify_nothing(string page) =>
        Assert.False(ApiRules.IsUserPage(page));

    private static string[] Unneeded(IEnumerable<string> pages, string generator)
    {
        ModuleDefinition[] packages =
        [
            .. Repository.ProductProjects
                .Select(project => Path.GetFileNameWithoutExtension(project))
                .Where(name => File.Exists(Path.Combine(Repository.Root, "src", name, "PublicAPI.Shipped.txt")))
                .Select(name => ModuleDefinition.ReadModule(Repository.AssemblyOf(name))),
        ];
        try
        {
            return [.. ApiRules.Unneeded(packages.SelectMany(package => package.GetTypes()), pages, generator)];
        }
        finally
        {
            Array.ForEach(packages, package => package.Dispose());
        }
    }
}
