using System;
using System.Linq;
using CoreEngine.Mutants;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

public class MutantTests
{
    public static TheoryData<string> Names => [.. Mutation.All.Select(mutant => mutant.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void Bft_Mutant_fails_its_scenario(string name)
    {
        Mutant mutant = Mutation.All.Single(candidate => candidate.Name == name);
        var method = typeof(MutantTests).Assembly.GetExportedTypes().SelectMany(type => type.GetMethods())
            .Single(test => test.Name.StartsWith(mutant.Source, StringComparison.Ordinal));
        Action scenario = method.CreateDelegate<Action>(Activator.CreateInstance(method.DeclaringType!));
        Exception error = Assert.ThrowsAny<Exception>(() => Mutation.Run(mutant, scenario));
        Assert.True(error.Message.Contains(mutant.Monitor, StringComparison.Ordinal), error.ToString());
    }
}
