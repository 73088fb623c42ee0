using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Documents;
using CoreEngine.Feed;
using CoreEngine.Histories;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Locks;
using CoreEngine.Recipes.Outbox;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting;

/// <summary>The groups, documents and stores that the application has added, as histories.</summary>
internal static class DeclaredHistories
{
    internal static IEnumerable<IHistory> Of(Engine engine, EngineService service, IServiceProvider services)
    {
        foreach (Group group in service.Groups)
        {
            yield return Of(group, group.Name, services);
        }

        DocumentOpening[] openings = engine.Host.Documents.All;
        foreach (HostedDocument document in service.Documents)
        {
            uint id = services.GetRequiredService<HostSettings>().Documents[document.Name].Number;
            DocumentOpening? opening = Array.Find(openings, it => it.Identity.Id == id);
            yield return new DocumentHistory(id, document.Name, document.Opening, opening)
            {
                Declaration = document.Name,
            };
        }

        foreach (ShardedStore store in service.Stores)
        {
            var history = new StoreHistory(engine, store);
            foreach (Group group in history.LocalGroups)
            {
                yield return Of(group, history.Declaration, services);
            }

            yield return history;
        }
    }

    /// <summary>The problems of a group, and of its outbox, locks and feed. None keeps it from serving.</summary>
    internal static IEnumerable<string> ProblemsOf(Group group, IServiceProvider? services)
    {
        IEnumerable<string> problems = group.Problems
            .Concat(services?.GetKeyedService<OutboxDispatcher>(group.Name)?.Problems ?? [])
            .Concat(services?.GetKeyedService<LockProvider>(group.Name)?.Problems ?? []);
        return GroupFeed.Of(group.Runtime)?.Measure().Consumers >= GroupFeed.ConsumersMax
            ? problems.Append("the change feed refuses further consumers. Dispose some, or use other replicas")
            : problems;
    }

    private static GroupHistory Of(Group group, string declaration, IServiceProvider services) => new(group)
    {
        Declaration = declaration,
        HoldsData = group.Name != LeaderServices.DefaultGroup,
        ServiceProblems = ProblemsOf(group, services),
    };
}
